/** Restores for an undo the role and settings on which a statement's policies and triggers depend. */
import { queryRows } from '../internal-query.ts'
import type { Undo } from './context.ts'

export interface Session {
  /** Absent if the undo role has access to all rows. */
  readonly role?: string
  readonly settings: Readonly<Record<string, string | null>>
}

/** Returns the previous values. */
const setSql = `SELECT pg_catalog.current_setting(name, true), pg_catalog.set_config(name, value, true)
FROM unnest($1::text[], $2::text[]) AS s (name, value)`

/** If `work` fails, the caller must roll back to a savepoint, which also restores the settings. */
export async function withSession<Result>(
  { client }: Undo,
  session: Session | undefined,
  work: () => Promise<Result>,
): Promise<Result> {
  if (session === undefined) return work()
  const { role } = session
  const settings = { ...session.settings, ...(role !== undefined && { role, row_security: 'on' }) }
  const names = Object.keys(settings)
  const previous = await queryRows(client, setSql, [names, Object.values(settings)])
  const result = await work()
  await queryRows(client, setSql, [names, previous.map(([value]) => value)])
  return result
}
