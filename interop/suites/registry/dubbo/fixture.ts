/** Dubbo's and Settee's applications around one registry. A provider answers `ping` with its key. */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectRegistries } from '@settee/discovery'
import { quickStart, startJava, type JavaProgram } from '@settee/interop/java'
import { createRpcClient, createRpcServer, defineContract, type RpcServer } from '@settee/rpc'
import { java, javaMethod } from '@settee/rpc/java'
import { buildFramework, stockName } from '../zookeeper/cluster.ts'

export type Ping = () => Promise<string>

/** The options of `start` in DiscoveryPeer.java. */
export type JavaOptions = {
  readonly name?: string
  readonly registry?: string
  readonly registerMode?: 'instance' | 'interface'
  readonly metadataType?: 'remote'
  readonly hasMetadataCenter?: false
  readonly protocols?: readonly string[]
  readonly groups?: readonly string[]
}

const timeoutMs = 20_000
const methods = { ping: javaMethod({ parameters: [], returns: java.string, timeoutMs }) }

export function contractOf(group: string): ReturnType<typeof defineContract<typeof methods>> {
  return defineContract(stockName, methods, { uniqueId: group })
}

/** Starts Dubbo's JVM with Dubbo's default settings, except that it stays on loopback. */
export async function startDubbo(stack: AsyncDisposableStack, name: string): Promise<JavaProgram> {
  const home = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-dubbo-')))
  const build = buildFramework('Dubbo')
  const jvm = await startJava({
    build,
    mainClass: 'settee.interop.DiscoveryPeer',
    logFile: join(build.target, 'logs', `${name}.log`),
    properties: {
      'user.home': home.path,
      'dubbo.application.logger': 'jdk',
      'com.alibaba.nacos.client.local.ip': '127.0.0.1',
    },
    jvmArguments: ['-Xmx512m', ...quickStart],
  })
  return stack.adopt(jvm, () => jvm.stop())
}

export class Fixture {
  readonly jvm: JavaProgram
  /** The registry's URL, which Dubbo and Settee write alike. */
  readonly url: string
  readonly stack: AsyncDisposableStack

  constructor(jvm: JavaProgram, url: string, stack: AsyncDisposableStack) {
    this.jvm = jvm
    this.url = url
    this.stack = stack
  }

  async startJava(key: string, options: JavaOptions = {}): Promise<void> {
    await this.jvm.request('start', { key, name: key, registry: this.url, ...options }, 120_000)
  }

  /** Returns a reference of the Java application `key`. A failed call answers with its exception. */
  referInJava(key: string, group: string, parameters: Record<string, string> = {}): Ping {
    return async () => {
      const reference = { key, group, parameters }
      const { value, thrown } = await this.jvm.request('ping', { reference })
      return typeof value === 'string' ? value : JSON.stringify(thrown)
    }
  }

  async provide(
    key: string,
    groups: readonly string[],
    { name: application = key, query = '?forms=dubbo-application' } = {},
  ): Promise<RpcServer> {
    const registry = await connectRegistries({ urls: this.url + query, application })
    this.stack.defer(() => registry.close())
    const server = createRpcServer({ application, registry, drainLimitMs: 2000 })
    for (const group of groups) server.serve(contractOf(group), { ping: () => key })
    await server.start()
    return this.stack.adopt(server, () => server.stop())
  }

  /** Returns a Settee caller that never retries. */
  async call(group: string, query = ''): Promise<Ping> {
    const application = 'settee-caller'
    const registry = await connectRegistries({ urls: this.url + query, application })
    this.stack.defer(() => registry.close())
    const rpc = createRpcClient({ application, registry, maxAttempts: 1, connectWaitMs: timeoutMs })
    this.stack.defer(() => rpc.close())
    const stock = rpc.client(contractOf(group))
    return () => stock.ping()
  }
}
