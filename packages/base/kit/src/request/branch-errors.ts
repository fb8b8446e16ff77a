/** The error codes of `tx` that the layers below it also raise. */
import { defineErrors, type ErrorFactory } from '../errors.ts'

/** The error codes of `tx` that the driver layer below it also raises. */
export const branchErrors = {
  SETTEE_TX_UNSUPPORTED_SQL: {
    retryable: false,
    summary: 'A statement that could not be undone was refused before it ran.',
  },
  SETTEE_TX_BAD_OPTION: { retryable: false, summary: 'An option has an invalid value.' },
  SETTEE_TX_DATABASE_UNAVAILABLE: {
    retryable: true,
    summary: 'A branch could not finish because its database did not respond; it is retried.',
  },
  SETTEE_TX_BAD_QUERY: {
    retryable: false,
    summary:
      'The pool cannot run a query, because of wrong parameters or a client in the wrong state.',
  },
  SETTEE_TX_NOT_AWAITED: {
    retryable: false,
    summary:
      'The function of a global transaction has ended without awaiting a write or call, or without checking the error status of a request.',
  },
  SETTEE_TX_ROLLED_BACK: {
    retryable: true,
    summary: 'The global transaction was rolled back instead of committed.',
  },
  SETTEE_TX_PROPAGATION: {
    retryable: false,
    summary: 'The call requires a global transaction and has none, or forbids one and has one.',
  },
} as const

export const branchError: ErrorFactory<keyof typeof branchErrors> = defineErrors(branchErrors)
