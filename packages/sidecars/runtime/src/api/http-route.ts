/** The routes of the HTTP API, as the building blocks declare them. */
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http'

export interface ApiRequest {
  readonly method: string
  /** The values of `:name` in the route's path, decoded. `*` is the rest of the path, as sent. */
  readonly params: Readonly<Record<string, string>>
  /** The text after `?`, as sent. */
  readonly query: string
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
  /** Aborts when the caller disconnects. It is created at first use. */
  readonly signal: AbortSignal
}

export interface ApiResponse {
  readonly status: number
  readonly headers?: OutgoingHttpHeaders
  readonly body?: Uint8Array | string
  /** A body that is sent while it arrives. */
  readonly stream?: AsyncIterable<Uint8Array>
}

export interface HttpRoute {
  /** Such as `GET` or `POST PUT`; `*` matches any. */
  readonly methods: string
  /**
   * Such as `/state/:store/:key`, below any version: `/v1.0`, `/v1.0-alpha1` and so on. A last
   * segment `*` matches the rest, and `:key*` does the same but decodes it. The first route that
   * matches is used.
   */
  readonly path: string
  /** Whether `path` begins at the root, without a version. */
  readonly isAtRoot?: boolean
  /** If set, the route matches only requests that have this header, and before all other routes. */
  readonly header?: string
  /** Whether the route is served without the API token. */
  readonly isPublic?: boolean
  /** Dapr's name for a failure of this route, such as `ERR_STATE_GET`. */
  readonly errorCode: string
  /** It runs in the context of the request, which has the caller's xid and trace. */
  handle(request: ApiRequest): ApiResponse | Promise<ApiResponse>
}

export const noContent: ApiResponse = { status: 204 }

export const jsonHeaders: OutgoingHttpHeaders = { 'content-type': 'application/json' }

/** Use `JSON.rawJSON` in `value` for numbers that must keep their digits. */
export function jsonResponse(value: unknown, status = 200): ApiResponse {
  return { status, headers: jsonHeaders, body: JSON.stringify(value) }
}

/** Returns the query parameters `metadata.NAME`, by NAME. */
export function readMetadata({ query }: ApiRequest): Readonly<Record<string, string>> {
  const metadata = Object.create(null) as Record<string, string>
  if (query === '') return metadata
  for (const [name, value] of new URLSearchParams(query)) {
    if (name.startsWith('metadata.')) metadata[name.slice('metadata.'.length)] = value
  }
  return metadata
}
