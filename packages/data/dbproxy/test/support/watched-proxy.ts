/** A proxy over four shards whose connections pass through a relay that records and changes them. */
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { processLogger } from '@settee/kit'
import { startRelay, type RelayFilter } from '@settee/test-support/relay'
import mysql from 'mysql2'
import pg from 'pg'
import type { Rules } from '../../src/core/rules.ts'
import { createEngine } from '../../src/engine/engine.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { mysqlDialect } from '../../src/mysql/dialect.ts'
import { listenMysql } from '../../src/mysql/wire/server.ts'
import { postgresDialect } from '../../src/postgres/dialect.ts'
import { listenPostgres } from '../../src/postgres/wire/server.ts'
import type { ProxyOptions } from '../../src/server/listener.ts'
import { startTestCluster, type TestCluster, type TestClusterOptions } from './cluster.ts'

export interface WatchedProxy {
  readonly cluster: TestCluster
  /** The same cluster, with the addresses of the relay. */
  readonly relayed: TestCluster
  /** The chunks that were sent to the server, in latin1. */
  readonly sent: string[]
  readonly filters: { request?: RelayFilter; response?: RelayFilter }
  /** Returns the URL of a new listener. */
  listen(options?: Partial<ProxyOptions>): Promise<string>
}

export async function startWatchedProxy(
  stack: AsyncDisposableStack,
  kind: DialectName,
  rules: Rules,
  startMysql: TestClusterOptions['startMysql'] = startMysqlFamily,
): Promise<WatchedProxy> {
  const cluster = stack.use(await startTestCluster(kind, { shardCount: 4, startMysql }))
  const sent: string[] = []
  const filters: WatchedProxy['filters'] = {}
  const { port } = new URL(cluster.urls.s0!)
  const relay = await startRelay(stack, port, {
    filterRequest(bytes, connection) {
      sent.push(bytes.toString('latin1'))
      return filters.request ? filters.request(bytes, connection) : bytes
    },
    filterResponse: (bytes, connection) =>
      filters.response ? filters.response(bytes, connection) : bytes,
  })
  const urls: Record<string, string> = {}
  const pools: Record<string, object> = {}
  for (const shard of cluster.shards) {
    const url = (urls[shard] = cluster.urls[shard]!.replace(`:${port}/`, `:${relay.port}/`))
    pools[shard] = kind === 'mysql' ? mysql.createPool(url) : new pg.Pool({ connectionString: url })
  }
  const engine = createEngine(kind === 'mysql' ? mysqlDialect : postgresDialect, {
    rules,
    pools,
    tx: cluster.tx,
    connectTimeoutMs: 60_000,
  })
  stack.defer(() => engine.close())
  async function listen(options?: Partial<ProxyOptions>): Promise<string> {
    const all = { engine, port: 0, users: { app: 'secret' }, log: processLogger, ...options }
    const listener = await (kind === 'mysql' ? listenMysql(all) : listenPostgres(all))
    stack.defer(() => listener.stop())
    return `${kind}://app:secret@${listener.address}/db0`
  }
  return { cluster, relayed: { ...cluster, urls }, sent, filters, listen }
}
