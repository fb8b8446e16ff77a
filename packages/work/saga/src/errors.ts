/** The error codes of sagas. The scheduler stores sagas, so its SETTEE_JOB_… errors occur too. */
import { stepErrors } from '@settee/durable/internal/core'
import { defineErrors, type ErrorFactory } from '@settee/kit/internal'

/** The error codes of sagas, each with its meaning and whether it is retryable. */
export const sagaErrors = {
  ...stepErrors,
  SETTEE_SAGA_TIMEOUT: {
    retryable: true,
    summary: 'A step exceeded its `timeoutMs`. It is unknown whether the step took effect.',
  },
  SETTEE_SAGA_FAILED: {
    retryable: false,
    summary: 'The saga ended without success. `details.verdict` has its final status.',
  },
  SETTEE_SAGA_NOT_FOUND: {
    retryable: false,
    summary: 'The saga does not exist, or it has ended and is no longer stored.',
  },
  SETTEE_SAGA_UNSUPPORTED: {
    retryable: false,
    summary:
      'The control plane does not run the saga module, or a newer release must confirm the branch.',
  },
} as const

/** A code in {@link sagaErrors}. */
export type SagaErrorCode = keyof typeof sagaErrors

export const sagaError: ErrorFactory<SagaErrorCode> = defineErrors(sagaErrors)
