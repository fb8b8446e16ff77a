/** The closed error table of `scheduler`. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit'

export const jobErrors = {
  SETTEE_JOB_BAD_OPTION: {
    retryable: false,
    summary: 'A name, an expression or an option cannot work; the message says which, and why.',
  },
  SETTEE_JOB_BAD_PAYLOAD: {
    retryable: false,
    summary: 'A payload cannot be written or read, or does not fit the schema of its job.',
  },
  SETTEE_JOB_TOO_LARGE: {
    retryable: false,
    summary: 'A payload, or a result for the next step, is over its limit.',
  },
  SETTEE_JOB_BUSY: {
    retryable: true,
    summary: 'Too much is under way at once; nothing was done.',
  },
  SETTEE_JOB_FULL: {
    retryable: true,
    summary: 'A limit of what waits is reached, or the disk is full; nothing was stored.',
  },
  SETTEE_JOB_UNREACHABLE: {
    retryable: true,
    summary: 'The scheduler was not reached in time; nothing was done.',
  },
  SETTEE_JOB_UNCONFIRMED: {
    retryable: true,
    summary:
      'The scheduler has not said whether it was done; repeat it with the id in `details.id`.',
  },
  SETTEE_JOB_STOPPED: {
    retryable: false,
    summary: 'The reason of the signal of a run; `details.why` says who has stopped it.',
  },
  SETTEE_JOB_CONFLICT: {
    retryable: true,
    summary: 'Somebody else has changed the job, or it is in no state for this.',
  },
  SETTEE_JOB_NOT_FOUND: {
    retryable: false,
    summary: 'There is no such job, firing or calendar, or not any more.',
  },
  SETTEE_JOB_REFUSED: {
    retryable: false,
    summary: 'The other side has refused, and says why: a wrong token, for one.',
  },
  SETTEE_JOB_CLOSED: {
    retryable: false,
    summary: 'The application or the scheduler is stopping.',
  },
} as const

export type JobErrorCode = keyof typeof jobErrors

export const jobError: ErrorFactory<JobErrorCode> = defineErrors(jobErrors)

export function badOption(message: string): SetteeError {
  return jobError('SETTEE_JOB_BAD_OPTION', message)
}
