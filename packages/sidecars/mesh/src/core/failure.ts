/** The failures that the proxy itself causes, and what they mean to a caller. */

/** Where a failure arises. It decides whether the failure counts against the endpoint and the route. */
type FailureSource = 'caller' | 'limit' | 'filter' | 'proxy' | 'upstream'

/** The error code is `SETTEE_MESH_` and the cause, except that DENIED has the code of the refusal. */
const causes = {
  BAD_REQUEST: { source: 'caller', httpStatus: 400, mayHaveRun: false },
  NO_ROUTE: { source: 'proxy', httpStatus: 404, mayHaveRun: false },
  NO_ENDPOINT: { source: 'proxy', httpStatus: 503, mayHaveRun: false },
  CONNECT_FAILED: { source: 'upstream', httpStatus: 503, mayHaveRun: false },
  OVERLOADED: { source: 'proxy', httpStatus: 503, mayHaveRun: false },
  LIMITED: { source: 'limit', httpStatus: 429, mayHaveRun: false },
  DENIED: { source: 'caller', httpStatus: 403, mayHaveRun: false },
  FILTER_REFUSED: { source: 'filter', httpStatus: 403, mayHaveRun: false },
  FILTER_FAILED: { source: 'filter', httpStatus: 500, mayHaveRun: false },
  FILTER_ABORTED: { source: 'filter', httpStatus: 502, mayHaveRun: true },
  TIMEOUT: { source: 'upstream', httpStatus: 504, mayHaveRun: true },
  CONNECTION_LOST: { source: 'upstream', httpStatus: 502, mayHaveRun: true },
  BAD_RESPONSE: { source: 'upstream', httpStatus: 502, mayHaveRun: true },
} as const

export type Cause = keyof typeof causes

export interface Failure {
  readonly cause: Cause
  /** `SETTEE_MESH_` and the cause, unless an interceptor has chosen another. */
  readonly code: string
  /** Tells Settee's Bolt clients that they may repeat the request at another provider. */
  readonly isDeclined?: true
  /** One sentence. It may contain text from the request, so encode it for the protocol. */
  readonly message: string
  readonly httpStatus: number
  /**
   * Whether an upstream may have executed the request. If so, the response must not have a status
   * that a caller takes as "not executed", such as Bolt's "thread pool busy".
   */
  readonly mayHaveRun: boolean
  /** Set if a route is configured to respond like this, so that nothing has gone wrong. */
  readonly isAnswer?: true
  /** What a route adds to the HTTP headers of a failure that has no `response`. */
  readonly addedHeaders?: readonly (readonly [name: string, value: string])[]
  /** A route's or proxy-wasm filter's own answer. In HTTP it replaces the code and the message. */
  readonly response?: {
    readonly headers: readonly (readonly [name: string, value: string])[]
    readonly body: Buffer
    /** -1 if the filter has given none. */
    readonly grpcStatus: number
  }
}

export function createFailure(cause: Cause, message: string, httpStatus?: number): Failure {
  const usual = causes[cause]
  const code = `SETTEE_MESH_${cause}` as const
  const { mayHaveRun } = usual
  return { httpStatus: httpStatus ?? usual.httpStatus, mayHaveRun, cause, code, message }
}

/** It follows from the cause, so it stays right when an interceptor replaces the cause. */
function sourceOf({ cause }: Failure): FailureSource {
  return causes[cause].source
}

/** Whether the failure counts towards the ejection of the endpoint whose attempt it has ended. */
export function countsAgainstEndpoint(failure: Failure): boolean {
  const source = sourceOf(failure)
  return source !== 'caller' && source !== 'filter'
}

/** Whether the failure counts towards the circuit breakers of the route. */
export function countsAgainstRoute(failure: Failure): boolean {
  const source = sourceOf(failure)
  return source !== 'caller' && source !== 'limit'
}

/** Whether another endpoint may succeed where this sidecar has not forwarded the request. */
export function isWorthRepeating({ httpStatus, mayHaveRun }: Failure): boolean {
  return !mayHaveRun && httpStatus === 503
}

/**
 * Tells the previous sidecar that it may repeat the request. `settee-error` cannot prove that,
 * because applications pass on the metadata of a failed call that they have made. So in HTTP/2 each
 * sidecar removes this header from what it forwards, and believes it only from another sidecar. In
 * HTTP/1.1 its value names the connection. @format
 */
export const notExecutedHeader = 'settee-not-executed'

/** Quotes text from a request, which may be long. */
export function quote(text: string): string {
  return JSON.stringify(text.length > 200 ? `${text.slice(0, 200)}...` : text)
}
