/** The error codes of the sidecar. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/** The error codes of the sidecar, each with its meaning and whether it is retryable. */
export const meshErrors = {
  SETTEE_MESH_BAD_CONFIG: {
    retryable: false,
    summary: 'The configuration is invalid. A running sidecar keeps its previous configuration.',
  },
  SETTEE_MESH_BAD_REQUEST: {
    retryable: false,
    summary: 'The request is malformed or exceeds a limit of the sidecar.',
  },
  SETTEE_MESH_NO_ROUTE: {
    retryable: false,
    summary: 'No route of the listener matches the request. It was not forwarded.',
  },
  SETTEE_MESH_NO_ENDPOINT: {
    retryable: true,
    summary: 'The upstream has no endpoint for the request. It was not forwarded.',
  },
  SETTEE_MESH_CONNECT_FAILED: {
    retryable: true,
    summary: 'The sidecar could not connect to an endpoint. The request was not forwarded.',
  },
  SETTEE_MESH_OVERLOADED: {
    retryable: true,
    summary:
      'The sidecar or an endpoint has too many pending requests. This one was not forwarded.',
  },
  SETTEE_MESH_LIMITED: {
    retryable: true,
    summary: 'A rate limit or circuit breaker has refused the request. It was not forwarded.',
  },
  SETTEE_MESH_ROUTE_REFUSED: {
    retryable: false,
    summary: 'The route of the call has "respond" or "redirect". The call was not forwarded.',
  },
  SETTEE_MESH_FILTER_REFUSED: {
    retryable: false,
    summary: 'A filter has refused the request. It was not forwarded.',
  },
  SETTEE_MESH_FILTER_ABORTED: {
    retryable: false,
    summary: 'A WebAssembly filter has failed after the request was forwarded. It may have run.',
  },
  SETTEE_MESH_FILTER_FAILED: {
    retryable: false,
    summary: 'A filter has thrown an error. The request was not forwarded.',
  },
  SETTEE_MESH_TIMEOUT: {
    retryable: false,
    summary: 'No response arrived before the deadline. The upstream may have executed the request.',
  },
  SETTEE_MESH_CONNECTION_LOST: {
    retryable: false,
    summary: 'The connection to the endpoint was lost. The upstream may have executed the request.',
  },
  SETTEE_MESH_BAD_RESPONSE: {
    retryable: false,
    summary:
      'The response is malformed or exceeds a limit. The upstream may have executed the request.',
  },
  SETTEE_MESH_UPGRADE_FAILED: {
    retryable: true,
    summary: 'The new process could not take over. The running process continues to serve.',
  },
  SETTEE_MESH_WORKER_FAILED: {
    retryable: false,
    summary:
      'A worker thread has ended. The sidecar exits, so that its supervisor starts it again.',
  },
  SETTEE_MESH_INTERCEPT_FAILED: {
    retryable: false,
    summary: 'The interception rules or socket options could not be set.',
  },
} as const

export const meshError: ErrorFactory<keyof typeof meshErrors> = defineErrors(meshErrors)

export function badConfig(message: string, cause?: unknown): SetteeError {
  return meshError('SETTEE_MESH_BAD_CONFIG', message, { cause })
}
