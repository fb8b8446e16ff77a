/** Decides whether a CONNECT request is forwarded, in HTTP/1.1 and HTTP/2. */
import { createFailure, type Failure } from '../core/failure.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Route } from './route.ts'

/** A tunnel passes no route or filter, and some servers answer every method with 200. */
export function refuseConnect({ config }: Route, { upstream }: Endpoint): Failure | undefined {
  const { source } = upstream.config
  const isIntercepted = source.kind === 'original' && !source.isLocal
  if (config.match.method === 'CONNECT' || isIntercepted) return undefined
  const message = 'CONNECT needs a route with method: CONNECT, whose upstream is a proxy'
  return createFailure('BAD_REQUEST', message, 501)
}
