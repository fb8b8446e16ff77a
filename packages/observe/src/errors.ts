/** The closed error table of `observe`. */
import { defineErrors, type ErrorFactory } from '@settee/kit'

export const observeErrors = {
  SETTEE_OBSERVE_BAD_LEVEL: {
    retryable: false,
    summary: 'A level of the log that does not exist.',
  },
  SETTEE_OBSERVE_BAD_METRIC: {
    retryable: false,
    summary: 'A metric was declared twice in different ways, or with a name that it cannot have.',
  },
  SETTEE_OBSERVE_NO_COLLECTOR: {
    retryable: true,
    summary: 'Traces cannot be sent; the process goes on without them.',
  },
  SETTEE_OBSERVE_BAD_OTLP: {
    retryable: false,
    summary: 'A request of OTLP has a wrong form, address or size.',
  },
  SETTEE_OBSERVE_BUSY: {
    retryable: true,
    summary: 'The store of traces has no room or no time for now.',
  },
  SETTEE_OBSERVE_BAD_ALERT: {
    retryable: false,
    summary: 'A rule, a quiet time or a silence that makes no sense, or one too many.',
  },
  SETTEE_OBSERVE_NOT_DELIVERED: {
    retryable: false,
    summary: 'A test of alerts has not reached each webhook.',
  },
} as const

export const observeError: ErrorFactory<keyof typeof observeErrors> = defineErrors(observeErrors)

export function badAlert(message: string): Error {
  return observeError('SETTEE_OBSERVE_BAD_ALERT', message)
}
