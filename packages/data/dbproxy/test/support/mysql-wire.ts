/** A MySQL proxy over four shards, and a raw client that sends arbitrary bytes. */
import assert from 'node:assert/strict'
import { connect, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { startMysqlFamily } from '@settee/databases/mysql-flavour'
import { processLogger } from '@settee/kit'
import mysql from 'mysql2'
import { createEngine } from '../../src/engine/engine.ts'
import { mysqlDialect } from '../../src/mysql/dialect.ts'
import { proofOf } from '../../src/mysql/wire/login.ts'
import { capability, encodePackets, encodeUint, Fields } from '../../src/mysql/wire/packets.ts'
import { listenMysql } from '../../src/mysql/wire/server.ts'
import type { ProxyOptions, ProxyPort } from '../../src/server/listener.ts'
import { startTestCluster, type TestCluster, type TestClusterOptions } from './cluster.ts'

export const users = { ann: 'secret of Änn', bob: 'secret of Bob' }

const shards = ['s0', 's1', 's2', 's3'] as const
/** The key 2 is on s0, 102 on s1, and so on. */
const range = shards.map((shard, index) =>
  index < 3 ? { below: 100 * index + 100, shard } : { shard },
)
const byId = { key: 'id', type: 'integer', range } as const
const words = { key: 'word', type: 'text', list: { s1: ['é€'], s2: ['a\\b'] } } as const
const big = { ...byId, key: 'k' }
const rules = { name: 'wire', shards, tables: { items: byId, kinds: byId, big, words } }

/** One column of each type, with two values. */
export const kinds = {
  a: ['TINYINT', '-128', '127'],
  b: ['SMALLINT UNSIGNED', '65535', '0'],
  c: ['MEDIUMINT', '-8388608', '1'],
  d: ['BIGINT UNSIGNED', '18446744073709551615', '1'],
  e: ['BIGINT', '-9223372036854775808', '-1'],
  f: ['FLOAT', '1.1', '-3e10'],
  g: ['DOUBLE', '0.1234567890123456', '-1e300'],
  h: ['DECIMAL(30,5)', '1234567890123456789012345.5', '-0.1'],
  i: ['DATE', "'2024-02-29'", "'0000-00-00'"],
  j: ['DATETIME(6)', "'2024-02-29 23:59:58.000012'", "'2024-01-01'"],
  k: ['TIMESTAMP(3) NULL', "'2024-02-29 01:02:03.5'", "'2024-02-29 01:02:03'"],
  l: ['TIME(2)', "'-838:59:58.25'", "'00:00:00'"],
  m: ['YEAR', '2155', '0'],
  n: ['BIT(9)', '257', '0'],
  o: ['JSON', `'{"a": [1]}'`, "'null'"],
  p: ['BLOB', "X'00FFFB27'", "''"],
  q: ["ENUM('x','ü')", "'ü'", "'x'"],
} as const

const schema = `
  CREATE TABLE items (id INT PRIMARY KEY, name VARCHAR(50), data LONGBLOB);
  CREATE TABLE words (word VARCHAR(20) COLLATE utf8mb4_bin PRIMARY KEY);
  CREATE TABLE kinds (id INT PRIMARY KEY,
    ${Object.entries(kinds)
      .map(([name, [type]]) => `${name} ${type}`)
      .join()})`

export interface Fixture extends AsyncDisposable {
  readonly cluster: TestCluster
  readonly port: number
  /** Opens another listener for the same engine, which is stopped with the fixture. */
  listen(options: Partial<ProxyOptions>): Promise<ProxyPort>
}

export async function startFixture(
  startMysql: TestClusterOptions['startMysql'] = startMysqlFamily,
): Promise<Fixture> {
  await using stack = new AsyncDisposableStack()
  const cluster = stack.use(
    await startTestCluster('mysql', { shardCount: shards.length, startMysql }),
  )
  const settings = `SET GLOBAL max_allowed_packet = ${2 ** 26}, GLOBAL net_write_timeout = 600`
  await cluster.runQuery(cluster.urls.s0!, settings)
  for (const shard of shards) await cluster.runQuery(cluster.urls[shard]!, schema)
  const poolOf = (shard: string) =>
    mysql.createPool({ uri: cluster.urls[shard]!, connectTimeout: 60_000 })
  const pools = { s0: poolOf('s0'), s1: poolOf('s1'), s2: poolOf('s2'), s3: poolOf('s3') }
  const engine = createEngine(mysqlDialect, {
    rules,
    pools,
    tx: cluster.tx,
    connectTimeoutMs: 60_000,
  })
  const defects: unknown[] = []
  stack.defer(() => assert.deepEqual(defects, []))
  stack.defer(() => engine.close())
  const ports: ProxyPort[] = []
  stack.defer(async () => {
    await Promise.all(ports.map((port) => port.stop()))
  })
  async function listen(options: Partial<ProxyOptions>): Promise<ProxyPort> {
    const log = { ...processLogger, warn() {}, error: (error: unknown) => void defects.push(error) }
    const defaults = {
      engine,
      port: 0,
      users,
      log,
      loginTimeoutMs: 600_000,
      maxFailuresPerMinute: 0,
    }
    const port = await listenMysql({ ...defaults, ...options })
    ports.push(port)
    return port
  }
  const { port } = await listen({})
  const started = stack.move()
  return { cluster, port, listen, [Symbol.asyncDispose]: () => started.disposeAsync() }
}

export class RawClient implements Disposable {
  readonly socket: Socket
  isByteByByte = false
  readonly #chunks: AsyncIterator<Buffer>
  #bytes = Buffer.of()
  #sequence = 0

  constructor(port: number) {
    this.socket = connect(port, '127.0.0.1').setNoDelay()
    this.#chunks = this.socket.on('error', () => {})[Symbol.asyncIterator]()
  }

  /** The next payload; undefined when the connection has ended. */
  async read(): Promise<Buffer | undefined> {
    while (this.#bytes.length < 4 || this.#bytes.length < 4 + this.#bytes.readUIntLE(0, 3)) {
      const next = await this.#chunks.next().catch(() => undefined)
      if (next === undefined || next.done) return undefined
      this.#bytes = Buffer.concat([this.#bytes, next.value])
    }
    const packet = this.#bytes.subarray(0, 4 + this.#bytes.readUIntLE(0, 3))
    this.#bytes = this.#bytes.subarray(packet.length)
    assert.equal(packet[3], this.#sequence++ % 256)
    return packet.subarray(4)
  }

  /** Reads all remaining payloads until the connection ends. */
  rest(): Promise<Buffer> {
    return buffer({ [Symbol.asyncIterator]: () => this.#chunks })
  }

  /** Sends a command. A number is sent as one byte. */
  async sendCommand(...parts: readonly (number | string | Uint8Array)[]): Promise<void> {
    this.#sequence = 0
    await this.#send(parts)
  }

  /** Sends a command, and returns the first packet of its reply. */
  async runQuery(...parts: readonly (number | string | Uint8Array)[]): Promise<Buffer> {
    await this.sendCommand(...parts)
    return (await this.read())!
  }

  /** The packets before the next EOF. */
  async readList(): Promise<Buffer[]> {
    const list: Buffer[] = []
    for (let next = await this.read(); next![0] !== 0xfe; next = await this.read()) list.push(next!)
    return list
  }

  /** Resolves to the OK or the error. */
  async logIn({ method = 'mysql_native_password', password = users.ann } = {}): Promise<Buffer> {
    const greeting = new Fields((await this.read())!)
    greeting.terminated()
    const rest = greeting.take(43)
    const nonce = Buffer.concat([rest.subarray(4, 12), rest.subarray(31)])
    const flags = capability.protocol41 | capability.secureConnection | capability.pluginAuth
    const proof = proofOf(method, password, nonce)
    const head = [encodeUint(flags, 4), Buffer.alloc(4), 45, Buffer.alloc(23)]
    await this.#send([...head, 'ann\0', proof.length, proof, `${method}\0`])
    const answer = (await this.read())!
    return answer.equals(Buffer.of(1, 3)) ? (await this.read())! : answer
  }

  [Symbol.dispose](): void {
    this.socket.destroy()
  }

  async #send(parts: readonly (number | string | Uint8Array)[]): Promise<void> {
    const buffers = parts.map((part) =>
      typeof part === 'number' ? Buffer.of(part) : Buffer.from(part),
    )
    const bytes = encodePackets([Buffer.concat(buffers)], this.#sequence++)
    if (!this.isByteByByte) return void this.socket.write(bytes)
    for (const byte of bytes) {
      this.socket.write(Buffer.of(byte))
      await new Promise(setImmediate)
    }
  }
}

export function errnoOf(payload: Buffer | undefined): number | undefined {
  return payload?.[0] === 0xff ? payload.readUInt16LE(1) : undefined
}
