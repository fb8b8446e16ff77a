/** The error codes of `config`. Invalid values are refused with the codes of kit. */
import {
  defineErrors,
  isSetteeError,
  type ErrorFactory,
  type SetteeError,
} from '@settee/kit/internal'

/**
 * The error codes of published settings and their rollouts, each with its meaning and whether it is
 * retryable.
 */
export const releaseErrors = {
  SETTEE_CONFIG_CONFLICT: {
    retryable: false,
    summary: 'The document was changed concurrently, or a rollout is running.',
  },
  SETTEE_CONFIG_LIMIT: {
    retryable: false,
    summary: 'A document is too large, or there are too many documents.',
  },
  SETTEE_CONFIG_REFUSED: {
    retryable: false,
    summary:
      "The request is invalid, or an application's declaration or an instance refused it; the message says why.",
  },
  SETTEE_CONFIG_STATE_LOST: {
    retryable: false,
    summary: 'Instances have newer settings than the control plane has stored.',
  },
  SETTEE_CONFIG_BAD_KEY: {
    retryable: false,
    summary:
      'The encryption key for secrets cannot be read, or is not the key that encrypted them.',
  },
  SETTEE_CONFIG_UNREACHABLE: {
    retryable: true,
    summary:
      'An application cannot get its settings; it keeps retrying, or fails to start if it requires them.',
  },
} as const

export const configError: ErrorFactory<keyof typeof releaseErrors> = defineErrors(releaseErrors)

export function refused(message: string): SetteeError {
  return configError('SETTEE_CONFIG_REFUSED', message)
}

export function tokenRefused(message: string): SetteeError {
  return configError('SETTEE_CONFIG_REFUSED', message, { details: { isTokenWrong: true } })
}

export function isTokenRefusal(error: unknown): error is SetteeError {
  return isSetteeError(error) && error.details['isTokenWrong'] === true
}
