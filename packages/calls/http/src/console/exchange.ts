/** A request to the mounted console and its response, independent of the framework. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import type { Readable } from 'node:stream'

export interface ConsoleRequest {
  readonly method: string
  /** The whole path, with the query. */
  readonly url: string
  readonly headers: IncomingHttpHeaders
  /** Undefined if the framework does not run on a server of Node. */
  readonly incoming: IncomingMessage | undefined
  /** The framework's own request, for `authorize`. */
  readonly native: unknown
  /** Aborts when the browser has left. */
  readonly signal: AbortSignal
  /** Called after `authorize`, which may have read the body too. */
  readonly openBody: () => Promise<Readable | Uint8Array | string>
}

export interface ConsoleResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly cookies?: readonly string[]
  readonly body: Readable | string
}

/** Returns an error in the form of the admin API, which the console shows. */
export function refuse(status: number, code: string, message: string): ConsoleResponse {
  const headers = { 'content-type': 'application/json; charset=utf-8', 'cache-control': 'no-store' }
  return { status, headers, body: JSON.stringify({ error: { code, message } }) }
}
