/** Counts the statements that clients send through a relay to PostgreSQL or MySQL, without TLS. */
import type { RelayedConnection, RelayFilter } from './relay.ts'

const mysqlCommands = { query: 0x03, execute: 0x17 }

/** Returns a request filter that calls `onStatement` with each message that runs a statement. */
export function watchStatements(url: string, onStatement: (message: Buffer) => void): RelayFilter {
  const isMysql = url.startsWith('mysql')
  const rests = new WeakMap<RelayedConnection, Buffer>()
  return (chunk, connection) => {
    // PostgreSQL's first message lacks the byte for the type.
    let bytes = Buffer.concat([rests.get(connection) ?? Buffer.alloc(isMysql ? 0 : 1), chunk])
    while (bytes.length >= 5) {
      const length = isMysql ? 4 + bytes.readUIntLE(0, 3) : 1 + bytes.readUInt32BE(1)
      if (bytes.length < length) break
      const isStatement = isMysql
        ? bytes[3] === 0 && Object.values(mysqlCommands).includes(bytes[4]!)
        : 'BQ'.includes(bytes.toString('latin1', 0, 1))
      if (isStatement) onStatement(bytes.subarray(0, length))
      bytes = bytes.subarray(length)
    }
    rests.set(connection, bytes)
    return chunk
  }
}
