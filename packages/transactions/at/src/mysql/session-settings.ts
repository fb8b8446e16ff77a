/** Settings of the application's session that only some tables depend on. */
import type { Execution } from './execution.ts'

export interface SessionSettings {
  /** Undefined if it is the server's. */
  readonly timeZone: string | undefined
  readonly checksForeignKeys: boolean
  /** Whether the session's isolation level keeps others from inserting a key that it has looked for. */
  readonly hasGapLocks: boolean
}

/** The driver creates a new list of changed settings after any statement that may set a variable. */
const knownSettings = new WeakMap<Execution['state']['changedSettings'], SessionSettings>()

/** Queries the server only if the settings may have changed. */
export async function readSettings({ session, state }: Execution): Promise<SessionSettings> {
  const known = knownSettings.get(state.changedSettings)
  if (known !== undefined) return known
  const level = /^(?:5\.|(?:10|11\.0)\..*MariaDB)/i.test(state.version)
    ? '@@tx_isolation'
    : '@@transaction_isolation'
  const { rows } = await session.run(
    `SELECT @@time_zone, @@GLOBAL.time_zone, @@foreign_key_checks + 0, ${level}`,
  )
  const [timeZone, serverZone, checks, isolation] = rows[0]!.map(String)
  const settings = {
    timeZone: timeZone === serverZone ? undefined : timeZone,
    checksForeignKeys: checks === '1',
    hasGapLocks: !isolation!.startsWith('READ'),
  }
  knownSettings.set(state.changedSettings, settings)
  return settings
}
