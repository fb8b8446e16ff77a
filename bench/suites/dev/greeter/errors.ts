/** The error codes of greeter. The HTTP API answers them with 409, or with 503 if they are retryable. */
import { defineErrors, type ErrorFactory } from '@settee/kit/internal'

export const greeterErrors = {
  SETTEE_GREETER_NOT_FOUND: { retryable: false, summary: 'The user has never been greeted.' },
  SETTEE_GREETER_REFUSED: { retryable: false, summary: 'The control plane refused the request.' },
} as const

export const greeterError: ErrorFactory<keyof typeof greeterErrors> = defineErrors(greeterErrors)
