/** The error codes of sagas. The scheduler stores sagas, so its SETTEE_JOB_… errors occur too. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/** The error codes of sagas, each with its meaning and whether it is retryable. */
export const sagaErrors = {
  SETTEE_SAGA_BAD_OPTION: {
    retryable: false,
    summary:
      'A saga definition or an option is invalid. The message gives the position and the reason.',
  },
  SETTEE_SAGA_REFUSED: {
    retryable: false,
    summary: 'A step reports that it had no effect and that a retry would not help.',
  },
  SETTEE_SAGA_TIMEOUT: {
    retryable: true,
    summary: 'A step exceeded its `timeoutMs`. It is unknown whether the step took effect.',
  },
  SETTEE_SAGA_UNRECORDED: {
    retryable: false,
    summary: "A compensation's barrier has no record of a step that may have taken effect.",
  },
  SETTEE_SAGA_UNDECIDED: {
    retryable: false,
    summary:
      "It is unknown whether an earlier attempt's global transaction has committed. An operator must decide.",
  },
  SETTEE_SAGA_RESULT_LOST: {
    retryable: false,
    summary:
      'A repeated step needs the result of a committed global transaction, which could not be stored.',
  },
  SETTEE_SAGA_FAILED: {
    retryable: false,
    summary: 'The saga ended without success. `details.verdict` has its final status.',
  },
  SETTEE_SAGA_NOT_FOUND: {
    retryable: false,
    summary: 'The saga does not exist, or it has ended and is no longer stored.',
  },
  SETTEE_SAGA_CONFLICT: {
    retryable: false,
    summary:
      "The signal, cancellation or operator action is not possible in the saga's current state. Nothing was changed.",
  },
  SETTEE_SAGA_UNSUPPORTED: {
    retryable: false,
    summary: 'The control plane is too old for this call. The message names the feature.',
  },
} as const

/** A code in {@link sagaErrors}. */
export type SagaErrorCode = keyof typeof sagaErrors

export const sagaError: ErrorFactory<SagaErrorCode> = defineErrors(sagaErrors)

export function badOption(message: string): SetteeError {
  return sagaError('SETTEE_SAGA_BAD_OPTION', message)
}

/** The longest text of a step's error in a saga's log, in characters. */
export const maxErrorLength = 500
