/** A relay that counts the round trips and statements of PostgreSQL's protocol. */
import type { Owner } from '@settee/test-support/owner'
import { startRelay, type RelayedConnection } from '@settee/test-support/relay'

export interface PostgresTraffic {
  readonly port: number
  read(): { readonly roundTrips: number; readonly statements: number }
  /** Whether a client waits for the server. */
  isBusy(): boolean
}

/** The types of CommandComplete and ErrorResponse, one of which ends each statement. */
const statementEnds = new Set(Buffer.from('CE'))
const readyForQuery = 'Z'.charCodeAt(0)
/** A message begins with its type and its length, which includes itself. */
const headerBytes = 5

export async function watchPostgres(owner: Owner, serverPort: number): Promise<PostgresTraffic> {
  const counts = { roundTrips: 0, statements: 0 }
  const waiting = new Set<RelayedConnection>()
  const unparsed = new WeakMap<RelayedConnection, Buffer>()
  const { port } = await startRelay(owner, serverPort, {
    onConnection: (connection) => connection.client.on('close', () => waiting.delete(connection)),
    filterRequest(bytes, connection) {
      // Whatever a client sends before the server is ready again belongs to the same round trip.
      if (!waiting.has(connection)) counts.roundTrips++
      waiting.add(connection)
      return bytes
    },
    filterResponse(bytes, connection) {
      let rest = Buffer.concat([unparsed.get(connection) ?? Buffer.alloc(0), bytes])
      while (rest.length >= headerBytes && rest.length > rest.readUInt32BE(1)) {
        if (statementEnds.has(rest[0]!)) counts.statements++
        if (rest[0] === readyForQuery) waiting.delete(connection)
        rest = rest.subarray(1 + rest.readUInt32BE(1))
      }
      unparsed.set(connection, rest)
      return bytes
    },
  })
  return { port, read: () => ({ ...counts }), isBusy: () => waiting.size > 0 }
}
