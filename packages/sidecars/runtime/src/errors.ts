/** The error codes of the runtime. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/** The error codes of the runtime, each with its meaning and whether it is retryable. */
export const runtimeErrors = {
  SETTEE_RUNTIME_BAD_OPTION: {
    retryable: false,
    summary: 'An option, a component or a subscription is invalid or not supported.',
  },
  SETTEE_RUNTIME_BAD_REQUEST: {
    retryable: false,
    status: 400,
    summary: 'The request is malformed, or a value in it is invalid.',
  },
  SETTEE_RUNTIME_UNAUTHENTICATED: {
    retryable: false,
    status: 401,
    summary: 'The request lacks the value of DAPR_API_TOKEN in its header dapr-api-token.',
  },
  SETTEE_RUNTIME_FORBIDDEN: {
    retryable: false,
    status: 403,
    summary: 'The configuration does not allow this application to do that.',
  },
  SETTEE_RUNTIME_NOT_FOUND: {
    retryable: false,
    status: 404,
    summary: 'The route, or the item that the request names, does not exist.',
  },
  SETTEE_RUNTIME_NO_COMPONENT: {
    retryable: false,
    status: 400,
    summary: 'The application has no component of this name and kind.',
  },
  SETTEE_RUNTIME_TOO_LARGE: {
    retryable: false,
    status: 413,
    summary: 'A request or a response exceeds --max-body-size.',
  },
  SETTEE_RUNTIME_OVERLOADED: {
    retryable: true,
    status: 429,
    summary: 'Too many requests are in progress. This one was not executed.',
  },
  SETTEE_RUNTIME_UNIMPLEMENTED: {
    retryable: false,
    status: 501,
    summary: "Settee does not implement this part of Dapr's or Layotto's API.",
  },
  SETTEE_RUNTIME_NOT_READY: {
    retryable: true,
    status: 500,
    summary: 'The application is starting or stopping.',
  },
  SETTEE_RUNTIME_APP_UNREACHABLE: {
    retryable: true,
    status: 503,
    summary: 'The runtime cannot connect to its application. The request was not sent.',
  },
  SETTEE_RUNTIME_APP_NO_RESPONSE: {
    retryable: false,
    status: 502,
    summary: 'The application did not respond in time, or disconnected. The request may have run.',
  },
  SETTEE_RUNTIME_INVOCATION_FAILED: {
    retryable: false,
    summary: 'The called application responded with a status other than 2xx; see `details.status`.',
  },
  SETTEE_RUNTIME_BINDING_FAILED: {
    retryable: false,
    status: 500,
    summary: 'An output binding has failed or cannot be used. The message says if it may have run.',
  },
  SETTEE_RUNTIME_CRYPTO_FAILED: {
    retryable: false,
    status: 500,
    summary: 'The key is missing or unsuitable, or the encrypted input is damaged.',
  },
  SETTEE_RUNTIME_UNCONFIRMED: {
    retryable: false,
    status: 500,
    summary: 'The control plane has not confirmed the request, which may have been executed.',
  },
  SETTEE_RUNTIME_CIRCUIT_OPEN: {
    retryable: true,
    status: 500,
    summary: 'The circuit breaker of a Resiliency policy is open. This attempt was not made.',
  },
  SETTEE_RUNTIME_POLICY_TIMEOUT: {
    retryable: false,
    status: 500,
    summary: 'The timeout of a Resiliency policy has passed. The request may have been executed.',
  },
  SETTEE_RUNTIME_FUNCTION_NOT_LOADED: {
    retryable: false,
    status: 500,
    summary: "The function's file is missing or invalid. The call was not executed.",
  },
} as const

/** A code in {@link runtimeErrors}. */
export type RuntimeErrorCode = keyof typeof runtimeErrors

/**
 * In the `details` of an error, `daprCode` replaces the route's `errorCode` in an HTTP response, and
 * `grpcStatus` replaces the status that gRPC derives from the HTTP status.
 */
export const runtimeError: ErrorFactory<RuntimeErrorCode> = defineErrors(runtimeErrors)

export function badOption(message: string): SetteeError {
  return runtimeError('SETTEE_RUNTIME_BAD_OPTION', message)
}

export function badRequest(message: string, daprCode = 'ERR_MALFORMED_REQUEST'): SetteeError {
  return runtimeError('SETTEE_RUNTIME_BAD_REQUEST', message, { details: { daprCode } })
}
