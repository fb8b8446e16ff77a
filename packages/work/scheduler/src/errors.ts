/** The error codes of the scheduler. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/** The error codes of jobs, each with its meaning and whether it is retryable. */
export const jobErrors = {
  SETTEE_JOB_BAD_OPTION: {
    retryable: false,
    summary: 'A name, a cron expression or an option is invalid. The message says which, and why.',
  },
  SETTEE_JOB_BAD_PAYLOAD: {
    retryable: false,
    summary: 'A payload cannot be encoded or decoded, or does not match the schema of its job.',
  },
  SETTEE_JOB_TOO_LARGE: {
    retryable: false,
    summary: 'A payload, or a result for a follow-up job, exceeds its size limit.',
  },
  SETTEE_JOB_BUSY: {
    retryable: true,
    summary: 'The scheduler has too many requests in progress. Nothing was done.',
  },
  SETTEE_JOB_FULL: {
    retryable: true,
    summary: 'A limit on jobs or open firings is reached, or the disk is full. Nothing was stored.',
  },
  SETTEE_JOB_UNREACHABLE: {
    retryable: true,
    summary: 'The scheduler could not be reached in time. Nothing was done.',
  },
  SETTEE_JOB_UNCONFIRMED: {
    retryable: true,
    summary: 'The request may or may not have been stored. Repeat it with the id in `details.id`.',
  },
  SETTEE_JOB_STOPPED: {
    retryable: false,
    summary: 'The abort reason of `run.signal`. `details.why` says why the run was stopped.',
  },
  SETTEE_JOB_FAILED: {
    retryable: false,
    summary: 'The firing whose result was awaited is dead or was cancelled.',
  },
  SETTEE_JOB_CONFLICT: {
    retryable: true,
    summary: 'The job was changed concurrently, or its state does not allow this operation.',
  },
  SETTEE_JOB_NOT_FOUND: {
    retryable: false,
    summary: 'The job, firing or calendar does not exist, or is no longer stored.',
  },
  SETTEE_JOB_REFUSED: {
    retryable: false,
    summary: 'The request was refused, for example because of a wrong token. The message says why.',
  },
  SETTEE_JOB_CLOSED: {
    retryable: false,
    summary: 'The application or the scheduler is stopping.',
  },
} as const

/** A code in {@link jobErrors}. */
export type JobErrorCode = keyof typeof jobErrors

export const jobError: ErrorFactory<JobErrorCode> = defineErrors(jobErrors)

/** A client repeats the request, which then reaches the new owner. */
export function movedError(id: string): SetteeError {
  return jobError('SETTEE_JOB_BUSY', `the id "${id}" now belongs to another partition`)
}

export function badOption(message: string): SetteeError {
  return jobError('SETTEE_JOB_BAD_OPTION', message)
}
