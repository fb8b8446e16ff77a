/**
 * Keeps the lists of one consumer up to date. A push that waits for the connection is no text yet:
 * what it says is worked out when it leaves, from what the consumer has acknowledged by then.
 *
 *     list changes ──► waits ──(consumer reads)──► under way ──(taken)──► up to date
 *                        ▲                             │
 *                        └─────────(next look)─────(refused, lost)
 *
 * So a consumer that stands still is owed one push of each list, however often the list changes;
 * and whatever goes wrong with a push, the next look finds the difference.
 */
import {
  BoltCall,
  responseStatus,
  type BoltFrame,
  type BoltPeer,
  type RequestTemplate,
} from '@settee/bolt'
import type { TimerWheel } from '@settee/wire'
import { pushFor } from './core/push.ts'
import type { Session, Subscription } from './core/registry.ts'
import { parseResult, type ReceivedData } from './protocol/messages.ts'
import { contentOf, receivedDataTemplate } from './protocol/templates.ts'

export interface PushesOptions {
  readonly peer: BoltPeer
  readonly session: Session
  readonly wheel: TimerWheel
  /** Whether publishers may be missing still; see ReceivedData. */
  readonly isPartial: () => boolean
  /** Whether nothing is to be pushed yet; the next look after that finds what is owed. */
  readonly isWaiting: () => boolean
  /** Told when a subscriber has acknowledged a list. */
  readonly onPushed: () => void
  /** Told when it has all of a changed list, with the time of the oldest change that it lacked. */
  readonly onCaughtUp: (changedMs: number) => void
}

/** How long a consumer that is heard of may take to answer a push, in ms. */
const pushTimeoutMs = 10_000

export class Pushes {
  /** Frames that came from the consumer. */
  heardCount = 0
  readonly #options: PushesOptions
  readonly #underWay = new Map<Subscription, PushCall>()
  /** The oldest change that the consumer lacks. */
  readonly #changedMs = new WeakMap<Subscription, number>()

  constructor(options: PushesOptions) {
    this.#options = options
  }

  /** Whether the consumer has acknowledged every list as it stands. */
  get isUpToDate(): boolean {
    if (this.#underWay.size > 0) return false
    for (const subscription of this.#options.session.subscriptions) {
      if (isBehind(subscription)) return false
    }
    return true
  }

  /** The list of `subscription` has changed at the monotonic `changedMs`; without it, is new. */
  onChange(subscription: Subscription, changedMs?: number): void {
    if (changedMs !== undefined && !this.#changedMs.has(subscription)) {
      this.#changedMs.set(subscription, changedMs)
    }
    const call = this.#underWay.get(subscription)
    if (call === undefined) this.#push(subscription)
    else if (call.wasSent) {
      call.isDueAgain = true
      call.nextChangedMs ??= changedMs
    }
  }

  /** Compares what the consumer has with what it should have, whatever has happened before. */
  check(): void {
    for (const subscription of this.#options.session.subscriptions) {
      if (isBehind(subscription) && !this.#underWay.has(subscription)) this.#push(subscription)
    }
  }

  /** @internal Called by a push that is over. */
  settle(call: PushCall, outcome: PushOutcome): void {
    const { subscription, version, listVersion } = call
    this.#underWay.delete(subscription)
    if (outcome === 'taken') {
      subscription.pushedVersion = version
      subscription.withdrawnVersion = listVersion
      this.#options.onPushed()
      if (version === listVersion) this.#catchUp(call)
    } else if (outcome === 'refused') {
      subscription.pushedVersion = 0
    }
    const hasMore = outcome === 'taken' && version !== listVersion
    if (call.isDueAgain || hasMore) this.#push(subscription)
  }

  /** @internal Called by a push without an answer: a consumer that stands still gets no other. */
  isStanding(call: PushCall): boolean {
    if (call.heardBefore !== this.heardCount) return false
    this.#options.wheel.arm(call, pushTimeoutMs)
    return true
  }

  #catchUp({ subscription, nextChangedMs }: PushCall): void {
    const changedMs = this.#changedMs.get(subscription)
    if (changedMs !== undefined && changedMs !== nextChangedMs) this.#options.onCaughtUp(changedMs)
    if (nextChangedMs === undefined) this.#changedMs.delete(subscription)
    else this.#changedMs.set(subscription, nextChangedMs)
  }

  #push(subscription: Subscription): void {
    const { peer, session, isPartial } = this.#options
    // It may have been closed while the last push was under way.
    if (!session.subscriptions.has(subscription) || this.#options.isWaiting()) return
    const call = new PushCall(this, subscription, isPartial)
    this.#underWay.set(subscription, call)
    peer.call(call)
  }
}

function isBehind({ pushedVersion, datum }: Subscription): boolean {
  return pushedVersion !== datum.version
}

/** `lost`: nobody knows whether the consumer has taken it. */
type PushOutcome = 'taken' | 'refused' | 'lost'

class PushCall extends BoltCall {
  readonly template: RequestTemplate = receivedDataTemplate
  readonly timeoutMs: number = pushTimeoutMs
  readonly subscription: Subscription
  readonly heardBefore: number
  /** The version that the consumer has when it takes this, and that of the list. */
  version = 0
  listVersion = 0
  /** The list has changed since. */
  isDueAgain = false
  nextChangedMs: number | undefined
  readonly #pushes: Pushes
  readonly #isPartial: () => boolean

  constructor(pushes: Pushes, subscription: Subscription, isPartial: () => boolean) {
    super()
    this.#pushes = pushes
    this.#isPartial = isPartial
    this.subscription = subscription
    this.heardBefore = pushes.heardCount
  }
  /** Made when it leaves, and not kept: the consumer may stand still. */
  get content(): ReceivedData {
    const push = pushFor(this.subscription, this.#isPartial())
    this.version = push.version
    this.listVersion = this.subscription.datum.version
    return push
  }
  override expire(): void {
    if (!this.#pushes.isStanding(this)) super.expire()
  }
  onAnswer(frame: BoltFrame): void {
    const isTaken = frame.status === responseStatus.SUCCESS && parseResult(contentOf(frame)).success
    this.#pushes.settle(this, isTaken ? 'taken' : 'refused')
  }
  onFailure(): void {
    this.#pushes.settle(this, 'lost')
  }
}
