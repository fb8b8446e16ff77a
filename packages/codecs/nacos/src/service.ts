/**
 * The interface between the Nacos ports and a service. Only authenticated requests reach a service.
 */
import type { IncomingHttpHeaders } from 'node:http'
import type { Caller, Clock } from '@settee/kit/internal'
import type { Login, NacosCaller } from './login.ts'
import type { Fields, Payload } from './payload.ts'

/** A gRPC client, from its handshake to the end of its stream or connection. */
export interface Session {
  /** `ip:port`. */
  readonly address: string
  readonly closed: Promise<void>
  /** Closes the connection. The client then repeats its registrations on a new one. */
  disconnect(): void
  /** A push may be lost, so the service must check the client's state and push again. */
  push(type: string, body: Fields): void
  /** Pushes, and resolves with whether the client has acknowledged it in time. Never rejects. */
  request(type: string, body: Fields): Promise<boolean>
}

export interface HttpCall extends NacosCaller {
  /** The address that the request came from. */
  readonly ip: string
  /** Whether the client uses TLS. */
  readonly isSecure: boolean
  readonly headers: IncomingHttpHeaders
  /** Resolves when the response was sent or the client has disconnected. */
  readonly closed: Promise<void>
}

export interface HttpAnswer {
  readonly text: string
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
}

export interface RequestCall extends NacosCaller {
  readonly session: Session
  readonly headers: Readonly<Record<string, string>>
}

export interface RequestHandler {
  /**
   * The type of the response. It is used for a refusal too, because clients treat an ErrorResponse
   * as a broken connection.
   */
  readonly response: string
  handle(body: Fields, call: RequestCall): Fields | Promise<Fields>
}

/** One of the Nacos protocols, such as configuration. */
export interface NacosService {
  /**
   * Handlers by method and path, such as `GET /nacos/v1/cs/configs`. `fields` merges query and
   * form.
   */
  readonly routes: Readonly<
    Record<string, (fields: Fields, call: HttpCall) => HttpAnswer | Promise<HttpAnswer>>
  >
  readonly requests: Readonly<Record<Payload['type'], RequestHandler>>
  /** The optional features that the handshake announces to clients. */
  readonly abilities?: Readonly<Record<string, boolean>>
  /** Returns the ids of the namespaces in use (empty for `public`), with their numbers of documents. */
  listNamespaces?(caller: Caller | undefined): Iterable<readonly [string, number]>
  /** Called when the server stops, before it closes the connections. */
  stop?(): void
}

/** The state that both ports share. */
export interface SharedState extends NacosService {
  readonly login: Login
  readonly clock: Clock
  /**
   * The remaining budget for forms that are being read, and whose sender is not yet authenticated.
   */
  freeFormBytes: number
  /** Logs a failure, and returns the code and message that the client may see. */
  explain(error: unknown, ip: string): { readonly errorCode: number; readonly message: string }
}
