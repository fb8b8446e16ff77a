/** The closed error table of `dbproxy`. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit'

export const dbproxyErrors = {
  SETTEE_DBPROXY_BAD_OPTION: { retryable: false, summary: 'A value that an option cannot take.' },
  SETTEE_DBPROXY_BAD_RULES: {
    retryable: false,
    summary: 'The rules contradict themselves or the tables; the message names the place.',
  },
  SETTEE_DBPROXY_NO_RULES: {
    retryable: true,
    summary: 'The rules cannot be read from their file, or be had from the control plane.',
  },
  SETTEE_DBPROXY_REFUSED: {
    retryable: false,
    summary: 'A statement that cannot be right over several databases. Nothing of it has run.',
  },
  SETTEE_DBPROXY_TOO_LARGE: {
    retryable: false,
    summary: 'A statement or what has to be merged for it is beyond a limit, which is named.',
  },
  SETTEE_DBPROXY_UNAVAILABLE: {
    retryable: true,
    summary: 'A shard cannot be reached, or none of its servers takes writes.',
  },
  SETTEE_DBPROXY_ROLLED_BACK: {
    retryable: true,
    summary: 'The transaction has been rolled back on all shards; run it again from its start.',
  },
  SETTEE_DBPROXY_IN_DOUBT: {
    retryable: false,
    summary: 'The transaction commits everywhere or nowhere, but this process does not know which.',
  },
  SETTEE_DBPROXY_SCHEMA_DIFFERS: {
    retryable: false,
    summary: 'A table is not the same on all of its shards.',
  },
  SETTEE_DBPROXY_NO_ID: {
    retryable: true,
    summary: 'No id can be given that is sure to be new.',
  },
  SETTEE_DBPROXY_MOVING: {
    retryable: true,
    summary: 'The table is being switched to other shards.',
  },
  SETTEE_DBPROXY_MOVE_FAILED: {
    retryable: true,
    summary: 'A move has stopped; the tables are served from where they were.',
  },
} as const

export type DbproxyErrorCode = keyof typeof dbproxyErrors

export const dbproxyError: ErrorFactory<DbproxyErrorCode> = defineErrors(dbproxyErrors)

export function badOption(message: string): SetteeError {
  return dbproxyError('SETTEE_DBPROXY_BAD_OPTION', message)
}

/** @param offset into the text of the statement; `details.position` counts from 1, as servers do. */
export function refuse(offset: number, reason: string, wayOut: string): SetteeError {
  const position = offset + 1
  return dbproxyError('SETTEE_DBPROXY_REFUSED', `at character ${position}: ${reason}; ${wayOut}`, {
    details: { position, reason, wayOut },
  })
}

export function rolledBack(why: string, cause?: unknown): SetteeError {
  const sentence = `the transaction is rolled back on all shards, because ${why}; run it again`
  return dbproxyError('SETTEE_DBPROXY_ROLLED_BACK', sentence, { cause })
}
