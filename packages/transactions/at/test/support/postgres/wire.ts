/** Observes the traffic on the connections of a pool, below the driver and AT mode. */
import type pg from 'pg'

export interface WireOptions {
  /** Sees each simple query before it is sent; what it returns is sent instead. */
  readonly onText?: (text: string) => string
  /** Receives the texts that are sent together in one round trip, without guards of prepared statements. */
  readonly onTrip?: (texts: readonly string[]) => void
  /** The response to a text is delayed until this has finished. */
  readonly after?: (text: string) => Promise<void>
}

interface Connection {
  query(text: string): void
  readonly stream: { write(bytes: Buffer, ...rest: unknown[]): boolean }
  emit(name: string, ...args: unknown[]): boolean
}

/** Watches the connections that a pool has and will have. */
export function watchWire(
  pool: pg.Pool,
  { onText = (text) => text, onTrip = () => {}, after }: WireOptions,
): pg.Pool {
  const watch = (client: unknown): void => {
    const { connection } = client as { connection: Connection }
    const query = connection.query.bind(connection)
    const emit = connection.emit.bind(connection)
    const write = connection.stream.write.bind(connection.stream)
    let last = ''
    const parsed = new Map<string, string>()
    const bound: string[] = []
    connection.query = (text) => {
      onTrip([text])
      query(onText((last = text)))
    }
    connection.stream.write = (bytes, ...rest) => {
      for (let start = 0, end = 0; start < bytes.length; start = end) {
        end = start + 1 + bytes.readInt32BE(start + 1)
        const type = String.fromCodePoint(bytes[start]!)
        const [first = '', second = ''] = bytes.toString('utf8', start + 5, end).split('\0', 2)
        if (type === 'P') parsed.set(first, second)
        if (type === 'B') bound.push((last = parsed.get(second) ?? ''))
        if (type === 'S')
          onTrip(bound.splice(0).filter((text) => !text.includes('settee:prepared')))
      }
      return write(bytes, ...rest)
    }
    if (after === undefined) return
    connection.emit = (name, ...args) => {
      if (name !== 'readyForQuery') return emit(name, ...args)
      void after(last).then(() => emit(name, ...args))
      return true
    }
  }
  const { _clients: clients } = pool as unknown as { _clients: readonly unknown[] }
  for (const client of clients) watch(client)
  pool.on('connect', watch)
  return pool
}
