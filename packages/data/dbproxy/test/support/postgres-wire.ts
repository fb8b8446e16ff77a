/** A PostgreSQL proxy over four shards, and a raw client that writes protocol messages directly. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { processLogger } from '@settee/kit'
import { FrameSplitter } from '@settee/wire/internal'
import pg from 'pg'
import { createEngine } from '../../src/engine/engine.ts'
import { postgresDialect } from '../../src/postgres/dialect.ts'
import { measureMessage } from '../../src/postgres/wire/messages.ts'
import { listenPostgres } from '../../src/postgres/wire/server.ts'
import type { ProxyOptions, ProxyPort } from '../../src/server/listener.ts'
import { startTestCluster, type TestCluster } from './cluster.ts'

export const login = { host: '127.0.0.1', user: 'app', password: 'pass wörd', database: 'wire' }

export interface Fixture extends AsyncDisposable {
  readonly cluster: TestCluster
  readonly port: number
  /** Another listener for the same engine. */
  listen(options: Partial<ProxyOptions>): Promise<ProxyPort>
  connect(config?: pg.ClientConfig): Promise<pg.Client & AsyncDisposable>
}

/** `items` has the ids 1 to 400, a hundred on each shard; further ones go to the last. */
export async function startFixture(): Promise<Fixture> {
  await using stack = new AsyncDisposableStack()
  const cluster = stack.use(await startTestCluster('postgres', { shardCount: 4 }))
  const { shards, urls, tx } = cluster
  const pools = Object.fromEntries(
    shards.map((shard) => [shard, new pg.Pool({ connectionString: urls[shard] })]),
  )
  for (const pool of Object.values(pools)) stack.defer(() => pool.end())
  const range = shards.map((shard, at) => (at < 3 ? { shard, below: at * 100 + 101 } : { shard }))
  const tables = {
    items: { key: 'id', type: 'integer', range },
    tokens: { key: 'id', type: 'uuid', hash: shards },
    counted: { key: 'id', type: 'integer', hash: shards, ids: { id: 'sequence' } },
    reloaded: { key: 'id', type: 'integer', hash: shards, ids: { id: 'sequence' } },
    far_away: { shard: 's1' },
    visits: { key: 'at', type: 'timestamptz', time: { every: 'day', shards } },
  } as const
  for (const [at, shard] of shards.entries()) {
    await cluster.runQuery(
      urls[shard]!,
      `CREATE TABLE items (id bigint PRIMARY KEY, name text, stock int CHECK (stock >= 0));
       CREATE TABLE tokens (id uuid PRIMARY KEY);
       CREATE TABLE visits (at timestamptz PRIMARY KEY);
       INSERT INTO items SELECT n, 'item ' || n, 10 FROM generate_series(${at}01, ${at + 1}00) n`,
    )
  }
  const engine = createEngine(postgresDialect, {
    rules: { name: 'wire', shards, tables },
    pools,
    tx,
    connectTimeoutMs: 120_000,
    lockWaitMs: 120_000,
  })
  stack.defer(() => engine.close())
  const ports: ProxyPort[] = []
  stack.defer(async () => {
    await Promise.all(ports.map((port) => port.stop()))
  })
  async function listen(options: Partial<ProxyOptions>): Promise<ProxyPort> {
    const users = { [login.user]: login.password }
    const usual = { engine, port: 0, users, log: processLogger, loginTimeoutMs: 120_000 }
    const port = await listenPostgres({ ...usual, ...options })
    ports.push(port)
    return port
  }
  const { port } = await listen({})
  const started = stack.move()
  return {
    cluster,
    port,
    listen,
    async connect(config) {
      const client = new pg.Client({ ...login, port, ...config }).on('error', () => {})
      await client.connect().catch((error: unknown) => {
        client.connection.stream.destroy()
        throw error
      })
      return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
    },
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}

/**
 * Numbers are encoded in 16 bits and bigints in 32 bits, and strings end with a zero byte. Without
 * a type, this encodes a startup message.
 */
export function encode(type: string, ...fields: (string | number | bigint | Buffer)[]): Buffer {
  const body = Buffer.concat(fields.map(encodeField))
  return Buffer.concat([Buffer.from(type), encodeField(BigInt(body.length + 4)), body])
}

function encodeField(field: string | number | bigint | Buffer): Buffer {
  if (typeof field === 'object') return field
  if (typeof field === 'string') return Buffer.from(`${field}\0`)
  return Buffer.from(field.toString(16).padStart(typeof field === 'number' ? 4 : 8, '0'), 'hex')
}

export class RawClient {
  readonly socket: Socket
  /** The messages of the last `receive`. */
  bodies: Buffer[] = []
  readonly #received: Buffer[] = []
  #wake = (): void => {}

  constructor(socket: Socket) {
    const splitter = new FrameSplitter(measureMessage, 2 ** 30, (reader) => {
      this.#received.push(reader.raw(reader.remaining))
      this.#wake()
    })
    this.socket = socket.removeAllListeners('data').on('error', () => {})
    socket.on('data', (chunk: Buffer) => splitter.push(chunk)).on('close', () => this.#wake())
  }

  static async connectWithoutLogin(port: number): Promise<RawClient> {
    const socket = connect({ port, host: login.host, noDelay: true })
    await once(socket, 'connect')
    return new RawClient(socket)
  }

  /** Takes the connection over. */
  static of(client: pg.Client): RawClient {
    return new RawClient(client.connection.stream as Socket)
  }

  /**
   * Returns the types of the responses until one of `last` or the end of the connection, for
   * example `1 2 E:23505 Z:I`.
   */
  async receive(last = 'Z'): Promise<string> {
    const words: string[] = []
    this.bodies = []
    while (this.#received.length > 0 || !this.socket.closed) {
      const message = this.#received.shift()
      if (message === undefined) {
        await new Promise<void>((resolve) => (this.#wake = resolve))
        continue
      }
      const [type, body] = [message.toString('latin1', 0, 1), message.subarray(5)]
      const text = 'CZ'.includes(type) ? body.toString().replace('\0', '') : undefined
      const code = type === 'E' ? body.toString().split('\0C')[1]!.slice(0, 5) : text
      words.push(code === undefined ? type : `${type}:${code}`)
      this.bodies.push(body)
      if (last.includes(type)) break
    }
    return words.join(' ')
  }

  exchange(messages: readonly Buffer[], last?: string): Promise<string> {
    this.socket.write(Buffer.concat(messages))
    return this.receive(last)
  }

  [Symbol.dispose](): void {
    this.socket.destroy()
  }
}
