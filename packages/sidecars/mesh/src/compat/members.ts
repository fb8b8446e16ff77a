/**
 * Members that programs of earlier releases can reach from the deprecated entry points. The objects
 * have them, but this package's own code sees these objects through narrower interfaces.
 */
import type { Http1Exchange } from '../http1/exchange.ts'
import type { Downstream } from '../proxy/downstream.ts'
import type { ListenerState } from '../proxy/listener-state.ts'
import type { Endpoint } from '../upstream/endpoint.ts'
import type { Upstream } from '../upstream/upstream.ts'

type Http1ExchangeClass = typeof Http1Exchange

declare module '../proxy/client-connection.ts' {
  interface ClientConnection {
    readonly listener: ListenerState
  }
}

declare module '../proxy/listener-state.ts' {
  interface ExchangeClass extends Http1ExchangeClass {}
}

declare module '../proxy/runtime.ts' {
  interface OpenConnection extends Downstream {}
  interface KnownEndpoint extends Endpoint {}
}

declare module '../upstream/endpoint.ts' {
  interface EndpointOwner extends Upstream {}
}
