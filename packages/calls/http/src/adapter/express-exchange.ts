/** The state of one request in Express. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { RouteRequest } from '../route/route-request.ts'
import { NodeExchange } from './node-exchange.ts'
import type { Adapter } from './options.ts'

/** The routers that a request is inside of. */
export interface Mount {
  readonly pattern: string
  readonly params: Readonly<Record<string, unknown>>
  readonly baseUrl: string
}

const exchangeKey = Symbol('settee.exchange')
type ServedRequest = IncomingMessage & { [exchangeKey]?: ExpressExchange }

export function expressExchangeOf(request: ServedRequest): ExpressExchange | undefined {
  return request[exchangeKey]
}

export class ExpressExchange extends NodeExchange {
  mount: Mount | undefined
  /** Whether a route that does not join the caller's transaction may run all the same. */
  mayIgnoreXid = false
  /** The last layer of the current route. Those before it may still accept the caller's xid. */
  handlerLayer: object | undefined

  constructor(adapter: Adapter, request: RouteRequest, response: ServerResponse) {
    super(adapter, request, response)
    ;(response.req as ServedRequest)[exchangeKey] = this
  }
}
