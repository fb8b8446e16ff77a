/**
 * The three proxies that sysbench connects to, each with its own databases on one MariaDB server.
 */
import { randomUUID } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { startProcess } from '@settee/bench'
import { cpuUsOf } from '@settee/bench/usage'
import { freePort } from '@settee/databases/free-port'
import { buildJava, startJava } from '@settee/interop/java'
import { createControlPlane, version } from '@settee/server'
import type { TestCluster } from '../../../packages/data/dbproxy/test/support/cluster.ts'

export interface Proxy {
  readonly system: string
  readonly version: string
  readonly url: URL
  /** Whether it commits several shards atomically, which the benchmark checks at the server. */
  readonly usesXa: boolean
  cpuUs(): Promise<number>
}

export interface BenchContext {
  readonly cluster: TestCluster
  readonly quick: boolean
  /** The folder for configuration files, which contain passwords. */
  readonly folder: string
  /** Stops what was started. */
  readonly stack: AsyncDisposableStack
}

export async function startSettee({ cluster, folder, stack }: BenchContext): Promise<Proxy> {
  const argv = ['http', 'tx', 'registry', 'observe'].map((part) => `--${part}.port=0`)
  const plane = await createControlPlane().start({
    argv: [...argv, '--log.level=error', `--data=${join(folder, 'data')}`],
  })
  stack.defer(() => plane.stop())
  const { shards, urls } = cluster
  const tables = { sbtest1: { key: 'id', type: 'integer', hash: shards } }
  const rules = join(folder, 'rules.json')
  await writeFile(rules, JSON.stringify({ name: 'sysbench', shards, tables }))
  const password = randomUUID()
  const env = {
    SETTEE_URL: plane.listeners.find(({ name }) => name === 'http')!.address,
    SETTEE_HTTP_PORT: '0',
    SETTEE_LOG_LEVEL: 'error',
    SETTEE_OBSERVE_TRACES: 'false',
    SETTEE_DBPROXY_PORT: '0',
    SETTEE_DBPROXY_RULES: rules,
    SETTEE_DBPROXY_SHARDS: shards.map((shard) => `${shard}=${urls[shard]}`).join(),
    SETTEE_DBPROXY_USERS: `bench=${password}`,
    SETTEE_DBPROXY_LOCK_WAIT: '2s',
  }
  const child = await startProcess(new URL('proxy-process.ts', import.meta.url), [
    JSON.stringify(env),
  ])
  stack.defer(() => child.stop())
  const { pathname } = new URL(urls[shards[0]]!)
  const url = new URL(
    `${cluster.kind}://bench:${password}@127.0.0.1:${Number(child.ready)}${pathname}`,
  )
  async function cpuUs(): Promise<number> {
    // The coordinator runs in this process, which does little else during a run.
    const { user, system } = process.cpuUsage()
    return user + system + (await child.cpuUs())
  }
  return { system: 'settee', version, url, usesXa: true, cpuUs }
}

export async function startRelay({ cluster, stack }: BenchContext): Promise<Proxy> {
  const url = new URL(await cluster.createDatabase())
  const child = await startProcess(new URL('relay-process.ts', import.meta.url), [url.port])
  stack.defer(() => child.stop())
  url.port = String(child.ready)
  const system = 'byte relay, one database'
  return { system, version: process.version, url, usesXa: false, cpuUs: () => child.cpuUs() }
}

export async function startShardingSphere(context: BenchContext): Promise<Proxy> {
  const { cluster, folder, stack, quick } = context
  const release = '5.1.0'
  const build = buildJava(join(import.meta.dirname, '../../java/shardingsphere-proxy'), release)
  const databases = await Promise.all(cluster.shards.map(() => cluster.createDatabase()))
  const password = randomUUID()
  await mkdir(join(folder, 'conf'))
  await writeFile(join(folder, 'conf/server.yaml'), serverYaml(password))
  await writeFile(join(folder, 'conf/config-sysbench.yaml'), schemaYaml(databases))
  // Without this configuration, ShardingSphere logs every packet.
  await writeFile(join(folder, 'logback.xml'), logbackXml)
  const port = await freePort()
  const java = await startJava({
    build: { ...build, classPath: `${folder}:${build.classPath}` },
    mainClass: 'settee.bench.Proxy',
    arguments: [String(port)],
    // Otherwise ShardingSphere's transaction manager writes into the checkout.
    properties: { 'com.atomikos.icatch.log_base_dir': folder },
    ...(!quick && { jvmArguments: ['-Xms1g', '-Xmx1g'] }),
    logFile: join(build.target, 'proxy.log'),
  })
  stack.defer(() => java.stop())
  await java.request('start', {}, 600_000)
  return {
    system: 'ShardingSphere-Proxy',
    version: release,
    usesXa: true,
    url: new URL(`mysql://bench:${password}@127.0.0.1:${port}/sysbench`),
    cpuUs: async () => cpuUsOf(java.pid),
  }
}

const logbackXml = `<configuration>
  <appender name="log" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%level %logger: %msg%n</pattern></encoder>
  </appender>
  <root level="WARN"><appender-ref ref="log"/></root>
</configuration>`

function serverYaml(password: string): string {
  return `rules:
  - !AUTHORITY
    users: ["bench@%:${password}"]
    provider: { type: ALL_PRIVILEGES_PERMITTED }
  - !TRANSACTION
    defaultType: XA
    providerType: Atomikos
props: { proxy-frontend-database-protocol-type: MySQL }
`
}

function schemaYaml(databases: readonly string[]): string {
  const sources = databases.map((one, index) => {
    const { host, pathname, username, password } = new URL(one)
    const url = `jdbc:mysql://${host}${pathname}?useSSL=false`
    return [`ds${index}`, { url, username, password, maxPoolSize: 64, minPoolSize: 1 }]
  })
  return `schemaName: sysbench
dataSources: ${JSON.stringify(Object.fromEntries(sources), undefined, 1).replaceAll('\n', ' ')}
rules:
  - !SHARDING
    tables:
      sbtest1:
        actualDataNodes: ds\${0..${databases.length - 1}}.sbtest1
        databaseStrategy: { standard: { shardingColumn: id, shardingAlgorithmName: modulo } }
    shardingAlgorithms:
      modulo: { type: MOD, props: { sharding-count: "${databases.length}" } }
`
}
