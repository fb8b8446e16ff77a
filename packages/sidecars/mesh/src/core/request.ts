/** A request as routes and filters see it, in every protocol. */
import type { Caller } from '@settee/kit/internal'
import type { Protocol } from '../config/model.ts'

/** A field that the protocol does not have is empty. */
export interface MeshRequest {
  readonly protocol: Protocol
  /**
   * Bolt and Dubbo: `interface:version[:group]`, without the parts that are absent. gRPC and
   * Triple: the first part of the path.
   */
  readonly service: string
  /** The RPC method, or else the HTTP method. */
  readonly method: string
  /** The HTTP host in lower case, without the port. */
  readonly host: string
  /** The HTTP path, without the query. */
  readonly path: string
  /** The routing tag of a canary release. */
  readonly tag: string
  /** The id of the global transaction. */
  readonly xid: string
  /** `host:port` that the client dialled, if the connection was intercepted. */
  readonly destination: string
  readonly remoteAddress: string
  /** The common name in the client's verified certificate. */
  readonly subject: string
  /**
   * The verified service that has sent the request. On the application's inbound listener, a token
   * or a certificate names it. On other listeners only a certificate does.
   */
  readonly caller?: Caller | undefined
  /** An HTTP header (in any case), a Bolt header, or a Dubbo attachment. */
  header(name: string): string | undefined
}

/** What a proxy-wasm filter needs beyond `MeshRequest`. */
export interface RequestHead {
  /** The arguments for `header`. A name may be repeated. */
  readonly names: readonly string[]
  /** With the question mark. */
  readonly query: string
  readonly hasBody: boolean
  /** By name, all values of a header, where `header` may return only the first. */
  readonly values?: ReadonlyMap<string, string>
}
