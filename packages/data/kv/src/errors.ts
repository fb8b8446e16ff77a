/** The error codes of the key-value store. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/** The error codes of the key-value store, each with its meaning and whether it is retryable. */
export const kvErrors = {
  SETTEE_KV_BAD_REQUEST: {
    retryable: false,
    status: 400,
    summary: 'A key, value, option or argument is invalid.',
  },
  SETTEE_KV_TOO_LARGE: {
    retryable: false,
    status: 413,
    summary: 'A key, value, transaction, result or sequence exceeds its limit.',
  },
  SETTEE_KV_FULL: {
    retryable: false,
    status: 507,
    summary: 'The range has reached `maxRangeBytes`. Deletes still work.',
  },
  SETTEE_KV_CROSS_RANGE: {
    retryable: false,
    status: 400,
    summary: 'A transaction or `getMany` names keys of different ranges.',
  },
  SETTEE_KV_SPLIT_MISMATCH: {
    retryable: false,
    status: 409,
    summary: 'The node or client has other split keys than the store.',
  },
  SETTEE_KV_WRONG_STORE: {
    retryable: false,
    status: 409,
    summary: 'The nodes belong to another store than the client, or to an ended history of it.',
  },
  SETTEE_KV_BAD_BACKUP: {
    retryable: false,
    status: 422,
    summary: 'The file of a backup is damaged or too new, or cannot be read or written.',
  },
  SETTEE_KV_UNAVAILABLE: {
    retryable: true,
    status: 503,
    summary: "The range's leader did not answer in time. The call has had no effect.",
  },
  SETTEE_KV_OUTCOME_UNKNOWN: {
    retryable: false,
    status: 504,
    summary: 'The write was sent, but its result is unknown. It may still take effect, once.',
  },
  SETTEE_KV_BUSY: {
    retryable: true,
    status: 429,
    summary: 'Too many calls or watches are waiting. The call has had no effect.',
  },
  SETTEE_KV_LEASE_LOST: {
    retryable: false,
    status: 409,
    summary: 'The lease or lock has ended, or could not be renewed in time.',
  },
  SETTEE_KV_LOCK_TIMEOUT: {
    retryable: true,
    status: 409,
    summary: 'The lock did not become free within `waitMs`.',
  },
  SETTEE_KV_REVISION_GONE: {
    retryable: false,
    status: 410,
    summary:
      'The range no longer has the changes that a watch needs, or a position is from elsewhere.',
  },
  SETTEE_KV_WATCH_TOO_SLOW: {
    retryable: false,
    status: 410,
    summary: "A watch's consumer has fallen behind by more than the range's history.",
  },
  SETTEE_KV_BAD_VALUE: {
    retryable: false,
    status: 422,
    summary: "A value does not match the view's codec or schema.",
  },
  SETTEE_KV_FORMAT: {
    retryable: false,
    status: 500,
    summary: 'A request, command or snapshot is malformed, or comes from a newer release.',
  },
  SETTEE_KV_CLOSED: {
    retryable: false,
    status: 503,
    summary: 'The client is closed. The call has had no effect.',
  },
} as const

export type KvErrorCode = keyof typeof kvErrors

export const kvError: ErrorFactory<KvErrorCode> = defineErrors(kvErrors)

export function badRequest(message: string): SetteeError {
  return kvError('SETTEE_KV_BAD_REQUEST', message)
}

export function badFormat(message: string): SetteeError {
  return kvError('SETTEE_KV_FORMAT', message)
}
