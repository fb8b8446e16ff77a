/** The error codes of steps and events. They begin with SETTEE_SAGA in workflows too. */
import {
  defineErrors,
  handlerErrors,
  type ErrorFactory,
  type SetteeError,
} from '@settee/kit/internal'

export const stepErrors = {
  ...handlerErrors,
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
  SETTEE_SAGA_CONFLICT: {
    retryable: false,
    summary:
      "The signal, cancellation or operator action is not possible in the saga's current state. Nothing was changed.",
  },
} as const

export const stepError: ErrorFactory<keyof typeof stepErrors> = defineErrors(stepErrors)

export function badOption(message: string): SetteeError {
  return stepError('SETTEE_SAGA_BAD_OPTION', message)
}

/** The longest text of a step's error in a history, in characters. */
export const maxErrorLength = 500
