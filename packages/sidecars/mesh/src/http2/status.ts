/** Converts between gRPC's headers and the proxy's verdicts and failures. */
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http2'
import type { Cause, Failure } from '../core/failure.ts'
import type { Verdict } from '../core/verdict.ts'

export const grpcStatus = {
  cancelled: '1',
  deadlineExceeded: '4',
  permissionDenied: '7',
  resourceExhausted: '8',
  unimplemented: '12',
  internal: '13',
  unavailable: '14',
  dataLoss: '15',
  unauthenticated: '16',
} as const

/** Clients' retry policies repeat a call after UNAVAILABLE, so it is only for calls that have not run. */
const statusByCause: Record<Cause, string> = {
  BAD_REQUEST: grpcStatus.internal,
  NO_ROUTE: grpcStatus.unimplemented,
  NO_ENDPOINT: grpcStatus.unavailable,
  CONNECT_FAILED: grpcStatus.unavailable,
  OVERLOADED: grpcStatus.resourceExhausted,
  LIMITED: grpcStatus.resourceExhausted,
  DENIED: grpcStatus.permissionDenied,
  FILTER_REFUSED: grpcStatus.permissionDenied,
  FILTER_FAILED: grpcStatus.internal,
  FILTER_ABORTED: grpcStatus.internal,
  TIMEOUT: grpcStatus.deadlineExceeded,
  CONNECTION_LOST: grpcStatus.internal,
  BAD_RESPONSE: grpcStatus.internal,
}

const statusByRefusal: Record<number, string> = {
  400: '3',
  401: grpcStatus.unauthenticated,
  404: '5',
  429: grpcStatus.resourceExhausted,
  500: grpcStatus.internal,
  503: grpcStatus.unavailable,
}

const failedHttpStatuses = new Set([502, 503, 504])
const maxMessageLength = 1000

export function describeInGrpc(failure: Failure): Record<string, string> {
  const { cause, code, message, httpStatus, response } = failure
  const refusal =
    cause === 'FILTER_REFUSED' || cause === 'DENIED' ? statusByRefusal[httpStatus] : undefined
  const isOwn = cause === 'FILTER_REFUSED' || cause === 'FILTER_ABORTED'
  const chosen = isOwn ? (response?.grpcStatus ?? -1) : -1
  const text = `${code}: ${message.slice(0, maxMessageLength)}`.toWellFormed().trim()
  return {
    'grpc-status': chosen > 0 ? String(chosen) : (refusal ?? statusByCause[cause]),
    // grpc-js decodes with `decodeURI`, which would leave encoded punctuation as it is.
    'grpc-message': text.replaceAll(/[^ -$&-~]+/gu, encodeURIComponent),
    'settee-error': code,
  }
}

/** Returns the headers of an own answer, or those that a route adds, in the form that `node:http2` accepts. */
export function headersOf({ response, addedHeaders = [] }: Failure): OutgoingHttpHeaders {
  const groups = Map.groupBy(response?.headers ?? addedHeaders, ([name]) => name)
  return Object.fromEntries(
    groups.entries().map(([name, pairs]) => {
      const values = pairs.map(([, value]) => value)
      return [name, name === 'set-cookie' ? values : values.join(', ')]
    }),
  )
}

/** Judges a response's head or trailers. An application's own error is not the endpoint's failure. */
export function judge(headers: IncomingHttpHeaders): Verdict {
  switch (headers['grpc-status']) {
    case undefined:
      return failedHttpStatuses.has(Number(headers[':status'])) ? 'failed' : 'ok'
    case grpcStatus.deadlineExceeded:
    case grpcStatus.internal:
    case grpcStatus.unavailable:
    case grpcStatus.dataLoss:
      return 'failed'
    case grpcStatus.resourceExhausted:
      // Settee's own provider is busy, and has not called the handler.
      return 'settee-refused' in headers && headers['settee-error-code'] === 'SETTEE_RPC_OVERLOADED'
        ? 'refused'
        : 'ok'
    default:
      return 'ok'
  }
}
