/** The causes that an error's code does not distinguish, and on which clients act. */
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import { jobError } from '../errors.ts'

/** The keys are sent as `details.cause`. @format */
const codes = {
  /** One firing has too many signals. Unlike a shortage of the scheduler, that may never pass. */
  signalLimit: 'SETTEE_JOB_FULL',
  /** The control plane lacks the module that answers a query. */
  noModule: 'SETTEE_JOB_REFUSED',
} as const

type RefusalCause = keyof typeof codes

/** Releases up to 0.3.0 send no cause. Their clients match these words, so the messages keep them. */
const messagesOfOldReleases: Readonly<Record<RefusalCause, RegExp>> = {
  signalLimit: /^the signals of/,
  noModule: /^no module/,
}

export function createRefusal(cause: RefusalCause, message: string): SetteeError {
  return jobError(codes[cause], message, { details: { cause } })
}

export function isRefusal(error: unknown, cause: RefusalCause): boolean {
  if (!isSetteeError(error, codes[cause])) return false
  const stated = error.details['cause']
  return stated === undefined ? messagesOfOldReleases[cause].test(error.message) : stated === cause
}
