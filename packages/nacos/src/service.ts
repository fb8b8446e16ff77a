/** What stands behind the ports of Nacos. It is asked only by those who are let in. */
import type { IncomingHttpHeaders } from 'node:http'
import type { Login } from './login.ts'
import type { Fields, Payload } from './payload.ts'

/** A client of gRPC, from its handshake to the end of its stream or connection. */
export interface Session {
  readonly closed: Promise<void>
  /** May be lost: whoever pushes compares, and pushes again. */
  push(type: string, body: Fields): void
}

export interface HttpCall {
  readonly by: string
  readonly headers: IncomingHttpHeaders
  /** Resolves when it is answered, or the client has gone. */
  readonly closed: Promise<void>
}

export interface HttpAnswer {
  readonly text: string
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
}

export interface RequestHandler {
  /** Type of the answer, also of a refusal: clients take an ErrorResponse for a broken connection. */
  readonly response: string
  handle(
    body: Fields,
    call: { readonly by: string; readonly session: Session },
  ): Fields | Promise<Fields>
}

/** One of the protocols of Nacos, such as that of configuration. */
export interface NacosService {
  /** By method and path: `GET /nacos/v1/cs/configs`. Gets query and form in one. */
  readonly routes: Readonly<
    Record<string, (fields: Fields, call: HttpCall) => HttpAnswer | Promise<HttpAnswer>>
  >
  readonly requests: Readonly<Record<Payload['type'], RequestHandler>>
}

/** What both ports have. */
export interface Desk extends NacosService {
  readonly login: Login
  /** What is left for the forms that are being read; who sends one is known only at its end. */
  freeFormBytes: number
  /** Reports a failure, and gives what the client may know of it. */
  explain(error: unknown, ip: string): { readonly errorCode: number; readonly message: string }
}
