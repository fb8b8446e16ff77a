/** The open connections whose peer has presented a certificate, so that a revocation can close them. */
import type { Socket } from 'node:net'

export interface CertifiedPeer {
  readonly fingerprint: string
  /** Whether this process has dialled the peer as another node of its cluster. */
  readonly isNode?: boolean
  /** Closes the connection. */
  readonly onRevoked: () => void
}

export class CertifiedSockets {
  isRevoked: (fingerprint: string) => boolean = () => false
  readonly #peers = new Set<CertifiedPeer>()

  add(socket: Socket, peer: CertifiedPeer): void {
    if (socket.destroyed) return
    this.#peers.add(peer)
    socket.once('close', () => this.#peers.delete(peer))
  }

  closeRevoked(): void {
    for (const peer of this.#peers)
      if (this.isRevoked(peer.fingerprint) && this.#peers.delete(peer)) peer.onRevoked()
  }

  hasNode(fingerprint: string): boolean {
    return this.#peers.values().some((peer) => peer.isNode && peer.fingerprint === fingerprint)
  }
}
