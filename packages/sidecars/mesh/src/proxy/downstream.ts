/** A client's connection, in any protocol. */
import type { Failure } from '../core/failure.ts'
import type { Protocol } from '../config/model.ts'
import type { Link, LinkHandler } from '../net/link.ts'
import type { Source } from './listener-state.ts'

/** It is in `runtime.connections` until it has closed or moved. */
export interface Downstream {
  /** Undefined until the first bytes have shown it. */
  readonly protocol: Protocol | undefined
  readonly source: Source
  /** Absent for HTTP/2. */
  readonly link?: Link
  /**
   * `now`: another process could continue with the link's state. `later`: that will be so once
   * the running request has ended, if `hold(true)` was called. `never`: it can only be drained.
   */
  readonly mobility: 'now' | 'later' | 'never'
  /** Whether a request is running. It is also read after the connection has moved. */
  readonly hasRunningRequests?: boolean
  /** The bytes of an incomplete message that `runtime.heldBytes` does not count. */
  readonly incompleteBytes?: number
  /** While held, a connection that moves between requests starts no further request. */
  hold?(isHeld: boolean): void
  /** Called instead of a close, when another process has taken the connection. */
  release?(): void
  /** Lets the running requests finish, asks the client to reconnect if it can, and then closes. */
  drain(): void
  /** Called every second, to enforce the time limits. */
  sweep(nowMs: number): void
  destroy(): void
}

/** The part that all protocols with a link share: bookkeeping, and the idle and stall limits. */
export abstract class LinkDownstream implements Downstream, LinkHandler {
  abstract readonly protocol: Protocol | undefined
  abstract readonly mobility: Downstream['mobility']
  readonly link: Link
  readonly source: Source

  constructor(link: Link, source: Source) {
    this.link = link
    this.source = source
    link.handler = this
    if (source.destination !== '') source.drain = () => this.drain()
    source.listener.runtime.connections.add(this)
  }

  /** Whether a request is running, so that silence does not mean that the connection is unused. */
  protected abstract readonly isBusy: boolean
  abstract onData(bytes: Buffer, end: number): number
  abstract onEnd(): void
  abstract onDrain(): void
  abstract drain(): void

  get hasRunningRequests(): boolean {
    return this.isBusy
  }

  get incompleteBytes(): number {
    return this.link.isPaused || this.link.isFrozen ? 0 : this.link.unreadBytes
  }

  onClose(error: Error | undefined): void {
    const { runtime } = this.source.listener
    runtime.connections.delete(this)
    if (error !== undefined && !('code' in error)) runtime.reportBug(error)
  }

  sweep(nowMs: number): void {
    const { link } = this
    const { stallTimeoutMs, idleTimeoutMs } = this.source.listener.runtime.limits
    link.sweep(nowMs)
    if (link.backlogBytes > 0) {
      if (nowMs - link.lastWriteMs <= stallTimeoutMs) return
      return this.refuse(`it has read nothing for ${stallTimeoutMs} ms (limits.stallTimeoutMs)`)
    }
    const idleMs = nowMs - Math.max(link.lastReadMs, link.lastWriteMs)
    if (!this.isBusy && idleTimeoutMs > 0 && idleMs > idleTimeoutMs) link.destroy()
  }

  destroy(): void {
    this.link.destroy()
  }

  /** Closes a tunnel whose caller has lost the right to it. */
  protected endIfWithdrawn(withdrawal: Failure | undefined): void {
    if (withdrawal !== undefined) this.refuse(withdrawal.message)
  }

  /** Closes the connection at once, and tells the operator why. */
  protected refuse(reason: string): void {
    this.source.listener.reportRefusal(this.source, reason)
    this.link.destroy()
  }
}
