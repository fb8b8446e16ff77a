/** Turns an error into the response that the SDKs of Dapr expect. */
import { grpcError, statusOf, type Status } from '@settee/grpc/internal'
import type { GrpcCall } from '@settee/grpc/internal/server'
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import { encodeErrorDetails } from './error-details.ts'
import { jsonResponse, type ApiResponse } from './http-route.ts'

const grpcStatuses: Readonly<Record<number, Status>> = {
  400: 'INVALID_ARGUMENT',
  401: 'UNAUTHENTICATED',
  403: 'PERMISSION_DENIED',
  404: 'NOT_FOUND',
  409: 'ABORTED',
  412: 'FAILED_PRECONDITION',
  413: 'RESOURCE_EXHAUSTED',
  422: 'FAILED_PRECONDITION',
  429: 'RESOURCE_EXHAUSTED',
  501: 'UNIMPLEMENTED',
  503: 'UNAVAILABLE',
  504: 'DEADLINE_EXCEEDED',
}

/** Clients may repeat a request after 503, so only a retryable error gets that status by default. */
function httpStatusOf({ status, code, retryable }: SetteeError): number {
  if (status !== undefined) return status
  if (retryable) return 503
  if (/_TOO_(LARGE|LONG|BIG)$/.test(code)) return 413
  return code.includes('_BAD_') ? 400 : 500
}

/** `errorCode` is Dapr's name for the failure, and `code` is Settee's. */
export function toHttpFailure(error: SetteeError, routeErrorCode: string): ApiResponse {
  const { code, message, details } = error
  const errorCode = details['daprCode'] ?? routeErrorCode
  return jsonResponse({ errorCode, message, code }, httpStatusOf(error))
}

/** The message travels twice in the trailers, which clients limit to 8 KiB. */
const maxGrpcMessageLength = 500

/** Returns other errors unchanged; the server logs them, and responds with INTERNAL. */
export function toGrpcFailure(error: unknown, path: string, call: GrpcCall): unknown {
  if (!isSetteeError(error) || statusOf(error) !== undefined) return error
  const status =
    (error.details['grpcStatus'] as Status) ?? grpcStatuses[httpStatusOf(error)] ?? 'INTERNAL'
  const message = `${error.code}: ${error.message}`.slice(0, maxGrpcMessageLength).toWellFormed()
  const details = encodeErrorDetails(error, path, { status, message })
  call.trailers = { ...call.trailers, 'grpc-status-details-bin': details }
  return grpcError(status, message)
}
