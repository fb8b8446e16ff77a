/** The error codes of `dbproxy`. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/** The error codes of sharding, each with its meaning and whether it is retryable. */
export const dbproxyErrors = {
  SETTEE_DBPROXY_BAD_OPTION: { retryable: false, summary: 'An option has an invalid value.' },
  SETTEE_DBPROXY_BAD_RULES: {
    retryable: false,
    summary:
      'The sharding rules are invalid or do not match the tables. The message names the rule.',
  },
  SETTEE_DBPROXY_NO_RULES: {
    retryable: true,
    summary: 'The sharding rules cannot be read from their file or loaded from the control plane.',
  },
  SETTEE_DBPROXY_REFUSED: {
    retryable: false,
    summary: 'The statement cannot run correctly over several databases. It has changed nothing.',
  },
  SETTEE_DBPROXY_TOO_LARGE: {
    retryable: false,
    summary:
      'A statement, or the data that must be merged for it, exceeds the limit that the message names.',
  },
  SETTEE_DBPROXY_UNAVAILABLE: {
    retryable: true,
    summary: 'A shard cannot be reached, or none of its servers accepts writes.',
  },
  SETTEE_DBPROXY_ROLLED_BACK: {
    retryable: true,
    summary: 'The transaction was rolled back on all shards. Run it again from the start.',
  },
  SETTEE_DBPROXY_IN_DOUBT: {
    retryable: false,
    summary:
      'The transaction commits on all shards or on none, but this process does not know the outcome.',
  },
  SETTEE_DBPROXY_CANNOT_JOIN: {
    retryable: false,
    summary: 'A client of the proxy cannot join the global transaction. Roll back its transaction.',
  },
  SETTEE_DBPROXY_SCHEMA_DIFFERS: {
    retryable: false,
    summary: 'A table differs between its shards.',
  },
  SETTEE_DBPROXY_NO_ID: {
    retryable: true,
    summary: 'An id that is guaranteed to be unique cannot be generated.',
  },
  SETTEE_DBPROXY_MOVING: {
    retryable: true,
    summary: 'The table is being switched to other shards.',
  },
  SETTEE_DBPROXY_MOVE_FAILED: {
    retryable: true,
    summary: 'A table move has stopped. The tables remain in service.',
  },
} as const

/** A code in {@link dbproxyErrors}. */
export type DbproxyErrorCode = keyof typeof dbproxyErrors

export const dbproxyError: ErrorFactory<DbproxyErrorCode> = defineErrors(dbproxyErrors)

export function badOption(message: string): SetteeError {
  return dbproxyError('SETTEE_DBPROXY_BAD_OPTION', message)
}

/**
 * Creates SETTEE_DBPROXY_REFUSED. `details.wayOut` contains the remedy.
 * @param offset the zero-based offset in the text of the statement. `details.position` counts from
 *   1, as servers do.
 */
export function refuse(offset: number, reason: string, remedy: string): SetteeError {
  const position = offset + 1
  return dbproxyError('SETTEE_DBPROXY_REFUSED', `at character ${position}: ${reason}; ${remedy}`, {
    details: { position, reason, wayOut: remedy },
  })
}

/** For a statement that creates or drops a database. */
export function refuseDatabase(): SetteeError {
  const reason = 'the statement would reach only the server of the first shard'
  const remedy =
    'run it on a server directly, and give tests and shadow databases a URL of their own'
  return refuse(0, reason, remedy)
}

export function rolledBack(why: string, cause?: unknown): SetteeError {
  const message = `the transaction was rolled back on all shards, because ${why}; run it again`
  return dbproxyError('SETTEE_DBPROXY_ROLLED_BACK', message, { cause })
}

/** Replaces advice that only a TypeScript application can follow. */
export function messageForClient({ code, message }: SetteeError): string {
  const advice = '. Run the local transaction again, unless it calls another service'
  return message.replace(
    /\. (?:The option retryOnConflict .*? transaction|If the local transaction .*? run it again)/,
    code === 'SETTEE_DBPROXY_IN_DOUBT' ? '' : advice,
  )
}
