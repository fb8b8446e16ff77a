/** Runs AT mode's own statements, whose results must not depend on the application's parsers. */
import { rawText, type Connection } from '@settee/drivers/internal/postgres'

/** A row's column values as text. */
export type RawRow = readonly (string | null)[]

export async function queryRows(
  client: Connection,
  text: string,
  values?: unknown[],
): Promise<RawRow[]> {
  return (await client.query({ text, values, rowMode: 'array', types: rawText })).rows as RawRow[]
}

/** Parses the first value of the result; undefined if there is no row. */
export async function queryJson<Value>(
  client: Connection,
  text: string,
  values?: unknown[],
): Promise<Value | undefined> {
  const json = (await queryRows(client, text, values))[0]?.[0]
  return typeof json === 'string' ? (JSON.parse(json) as Value) : undefined
}

/** A string as SQL, whatever standard_conforming_strings says. */
export function quoteLiteral(text: string): string {
  const quoted = `'${text.replaceAll("'", "''")}'`
  return text.includes('\\') ? `E${quoted.replaceAll('\\', '\\\\')}` : quoted
}

/** The statements of a savepoint. */
export interface SavepointSql {
  readonly begin: string
  readonly release: string
  /** Rolls back and keeps the savepoint. */
  readonly rewind: string
  /** Rolls back and releases the savepoint. */
  readonly cancel: string
}

export function savepointSql(name: string): SavepointSql {
  const begin = `SAVEPOINT "settee:${name}"`
  const [release, rewind] = [`RELEASE ${begin}`, `ROLLBACK TO ${begin}`]
  return { begin, release, rewind, cancel: `${rewind}; ${release}` }
}
