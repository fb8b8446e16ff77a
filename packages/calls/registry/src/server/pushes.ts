/**
 * Keeps the lists of one consumer up to date. The content of a push is computed only when it is
 * written to the connection, from the version that the consumer has acknowledged by then.
 *
 *     list changes ──► queued ──(consumer reads)──► in flight ──(accepted)──► up to date
 *                        ▲                             │
 *                        └───────(next check)──────(refused, lost)
 *
 * So a stalled consumer has at most one queued push per list, however often the list changes. If a
 * push fails, the next periodic check finds the difference.
 */
import {
  BoltCall,
  responseStatus,
  type BoltFrame,
  type BoltPeer,
  type RequestTemplate,
} from '@settee/bolt/internal'
import { isSetteeError } from '@settee/kit/internal'
import type { TimerWheel } from '@settee/wire/internal'
import { forgetAcknowledged } from '../core/push.ts'
import type { Datum, Session, Subscription } from '../core/registry.ts'
import { parseResult } from '../protocol/messages.ts'
import { contentOf, receivedDataTemplate } from '../protocol/templates.ts'
import { encodePush } from './push-content.ts'

export interface PushesOptions {
  readonly peer: BoltPeer
  readonly session: Session
  readonly wheel: TimerWheel
  /** Whether publishers may still be missing; see ReceivedData. */
  readonly isPartial: (datum: Datum) => boolean
  /** Whether pushes are held back. The first periodic check after the wait sends them. */
  readonly isWaiting: () => boolean
  /** Called when a whole list has become too large for one frame. */
  readonly onTooLarge: (datum: Datum) => void
  /** Called when a subscriber has acknowledged a list. */
  readonly onPushed: () => void
  /**
   * Called when a subscriber has acknowledged the whole changed list. `changedMs` is the time of
   * the oldest change that the subscriber was missing.
   */
  readonly onCaughtUp: (changedMs: number, subscription: Subscription) => void
}

/** How long an active consumer may take to answer a push, in ms. */
const pushTimeoutMs = 10_000

/**
 * The version at which the whole list of a service has exceeded a frame, by {@link viewOf}. It is
 * not encoded again until it changes, because that would cost megabytes for each subscriber.
 */
const oversizedVersions = new WeakMap<Datum, Map<string | undefined, number>>()

export class Pushes {
  /** The number of frames received from the consumer. */
  frameCount = 0
  readonly #options: PushesOptions
  readonly #inFlight = new Map<Subscription, PushCall>()
  /** The time of the oldest change that the consumer lacks. */
  readonly #changedMs = new WeakMap<Subscription, number>()

  constructor(options: PushesOptions) {
    this.#options = options
  }

  /** Whether the consumer has acknowledged the current version of every list. */
  get isUpToDate(): boolean {
    if (this.#inFlight.size > 0) return false
    for (const subscription of this.#options.session.subscriptions) {
      if (isBehind(subscription)) return false
    }
    return true
  }

  /**
   * Called when the list of `subscription` changed at the monotonic time `changedMs`. Also called
   * for a new subscription, without `changedMs`.
   */
  onChange(subscription: Subscription, changedMs?: number): void {
    if (changedMs !== undefined && !this.#changedMs.has(subscription)) {
      this.#changedMs.set(subscription, changedMs)
    }
    const call = this.#inFlight.get(subscription)
    if (call === undefined) this.#push(subscription)
    else if (call.wasSent) {
      call.isDueAgain = true
      call.nextChangedMs ??= changedMs
    }
  }

  /** Pushes every list whose current version the consumer lacks. */
  check(): void {
    for (const subscription of this.#options.session.subscriptions) {
      if (isBehind(subscription) && !this.#inFlight.has(subscription)) this.#push(subscription)
    }
  }

  /** Called when a push has ended. */
  settle(call: PushCall, outcome: PushOutcome): void {
    const { subscription, version, listVersion } = call
    this.#inFlight.delete(subscription)
    if (outcome === 'taken') {
      subscription.pushedVersion = version
      subscription.withdrawnVersion = listVersion
      forgetAcknowledged(subscription.datum)
      this.#options.onPushed()
      if (version === listVersion) this.#reportCaughtUp(call)
    } else if (outcome === 'refused') {
      subscription.pushedVersion = 0
    } else if (outcome === 'too large' && !subscription.register.takesChanges) {
      const { datum } = subscription
      const versions = oversizedVersions.get(datum) ?? new Map<string | undefined, number>()
      if (versions.size === 0) this.#options.onTooLarge(datum)
      oversizedVersions.set(datum, versions.set(viewOf(subscription), listVersion))
    }
    const hasMore = outcome === 'taken' && version !== listVersion
    if (call.isDueAgain || hasMore) this.#push(subscription)
  }

  /**
   * Called when a push times out. Returns true if the consumer has sent nothing since the
   *   push was queued. The push then keeps waiting, so that a stalled consumer gets no second push.
   */
  isStalled(call: PushCall): boolean {
    if (call.frameCountAtStart !== this.frameCount) return false
    this.#options.wheel.arm(call, pushTimeoutMs)
    return true
  }

  #reportCaughtUp({ subscription, nextChangedMs }: PushCall): void {
    const changedMs = this.#changedMs.get(subscription)
    if (changedMs !== undefined && changedMs !== nextChangedMs)
      this.#options.onCaughtUp(changedMs, subscription)
    if (nextChangedMs === undefined) this.#changedMs.delete(subscription)
    else this.#changedMs.set(subscription, nextChangedMs)
  }

  #push(subscription: Subscription): void {
    const { peer, session, isPartial } = this.#options
    // The subscription may have been closed while the last push was in flight.
    if (!session.subscriptions.has(subscription) || this.#options.isWaiting()) return
    const { datum, register } = subscription
    const oversizedVersion = oversizedVersions.get(datum)?.get(viewOf(subscription))
    if (oversizedVersion === datum.version && !register.takesChanges) return
    const call = new PushCall(this, subscription, isPartial)
    this.#inFlight.set(subscription, call)
    peer.call(call)
  }
}

/** The zone whose entries a subscriber gets; undefined for all. */
function viewOf({ register }: Subscription): string | undefined {
  return register.scope === 'zone' ? register.zone : undefined
}

function isBehind({ pushedVersion, datum }: Subscription): boolean {
  return pushedVersion !== datum.version
}

/** `lost` means that it is unknown whether the consumer has applied the push. */
type PushOutcome = 'taken' | 'refused' | 'lost' | 'too large'

class PushCall extends BoltCall {
  readonly template: RequestTemplate = receivedDataTemplate
  readonly timeoutMs: number = pushTimeoutMs
  readonly subscription: Subscription
  readonly frameCountAtStart: number
  /** The version that the consumer has after this push, and the version of the whole list. */
  version = 0
  listVersion = 0
  /** The list has changed since this push was sent. */
  isDueAgain = false
  nextChangedMs: number | undefined
  readonly #pushes: Pushes
  readonly #isPartial: PushesOptions['isPartial']

  constructor(pushes: Pushes, subscription: Subscription, isPartial: PushesOptions['isPartial']) {
    super()
    this.#pushes = pushes
    this.#isPartial = isPartial
    this.subscription = subscription
    this.frameCountAtStart = pushes.frameCount
  }
  /**
   * The content is computed only when the push is written. It is not stored, because the push may
   * wait for a long time if the consumer is stalled.
   */
  get content(): Buffer {
    const push = encodePush(this.subscription, this.#isPartial(this.subscription.datum))
    this.version = push.version
    this.listVersion = this.subscription.datum.version
    return push.bytes
  }
  override expire(): void {
    if (!this.#pushes.isStalled(this)) super.expire()
  }
  onAnswer(frame: BoltFrame): void {
    const isAccepted =
      frame.status === responseStatus.SUCCESS && parseResult(contentOf(frame)).success
    this.#pushes.settle(this, isAccepted ? 'taken' : 'refused')
  }
  onFailure(error: Error): void {
    const isTooLarge = !this.wasSent && isSetteeError(error, 'SETTEE_BOLT_MESSAGE_TOO_LARGE')
    this.#pushes.settle(this, isTooLarge ? 'too large' : 'lost')
  }
}
