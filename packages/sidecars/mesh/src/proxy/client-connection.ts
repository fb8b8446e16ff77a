/** What is known of a client's connection, apart from its listener. */
import type { PeerCertificate } from '@settee/kit/internal'

export interface ClientConnection {
  readonly remoteAddress: string
  /** `host:port` that the client dialled, if the connection was intercepted; otherwise empty. */
  readonly destination: string
  /** Set for an intercepted connection. It lets the running requests finish, and then closes. */
  drain?: () => void
  /** What the interceptor knows of the client. */
  readonly peer?: object
  /** Undefined without TLS. */
  readonly tls?: {
    /** The common name of a verified client certificate. */
    readonly subject: string
    readonly certificate?: PeerCertificate | undefined
    readonly alpn: string
    /** Those of the listener at the handshake, as in `TlsAcceptor`. */
    readonly authorities: readonly string[]
  }
}
