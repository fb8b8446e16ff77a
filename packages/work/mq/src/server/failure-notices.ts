/**
 * Delivers each new dead letter once more, to a consumer that has `onFailure`. The marks and the
 * number of their deliveries are stored; see failure-marks.ts. The leases are not, so a restart of the
 * queue can repeat a call.
 */
import { bootError } from '@settee/boot/internal'
import { messageOf, type Logger, type Task } from '@settee/kit/internal'
import { failureMarkPrefix, onFailureName } from '../core/attributes.ts'
import { selectionOf, selects } from '../core/selection.ts'
import type { Subscription } from '../core/subscription.ts'
import { maxFailureCalls, release } from '../protocol/engine.ts'
import type { Delivery, Outcome, ReceiveRequest } from '../protocol/engine.ts'
import type { Envelope } from '../protocol/message.ts'
import type { Store } from './store.ts'

/** A group keeps its marks for this long without a consumer that has `onFailure`, as in a deployment. */
const keepMs = 5 * 60_000
const undeliveredPauseMs = 10_000
/** The pause after a call that has failed doubles from 1 s, unless the call asks for a longer one. */
const minPauseMs = 1000

export class FailureNotices {
  readonly #store: Store
  readonly #log: Logger
  readonly #runningOf: (subscription: Subscription) => Set<string>
  /** The last consumer with `onFailure`, and when it was seen, in queue time. */
  readonly #lastAsked = new WeakMap<Subscription, { consumer: string; atMs: number }>()

  constructor(store: Store, log: Logger, runningOf: (subscription: Subscription) => Set<string>) {
    this.#store = store
    this.#log = log
    this.#runningOf = runningOf
  }

  /** Call this for each receive. Throws SETTEE_BOOT_UPGRADE_PENDING. */
  join(subscription: Subscription, consumer: string, hasOnFailure: boolean): void {
    const store = this.#store
    const { id, notices } = subscription
    if (hasOnFailure) {
      if (store.readFormatVersion() < 6) {
        const message =
          'onFailure of a consumer needs format version 6; upgrade all nodes, and then run settee format raise'
        throw bootError('SETTEE_BOOT_UPGRADE_PENDING', message)
      }
      this.#lastAsked.set(subscription, { consumer, atMs: store.steadyMs })
      return store.setAttribute(id, onFailureName, 'yes')
    }
    if (store.state.attributes.get(id, onFailureName) === undefined) return
    const asked = this.#lastAsked.getOrInsert(subscription, { consumer: '', atMs: store.steadyMs })
    if (store.steadyMs - asked.atMs < keepMs) return
    asked.atMs = store.steadyMs
    if (this.#runningOf(subscription).has(asked.consumer)) return
    for (const notice of notices.open.values())
      this.#giveUp(subscription, notice, 'no consumer has the option any more')
    store.setAttribute(id, onFailureName, '')
  }

  expire(subscription: Subscription): void {
    const { notices } = subscription
    const { steadyMs } = this.#store
    for (let notice; (notice = notices.takeExpired(steadyMs));)
      notices.expire(notice, steadyMs, Infinity)
  }

  /** Returns undefined if no notice is ready. `read` must wait for the next flush. */
  deliver(
    subscription: Subscription,
    request: ReceiveRequest,
    receiver: Pick<Task, 'consumer' | 'graceMs'>,
    signal: AbortSignal,
    read: (deadLetters: readonly Task[]) => ReturnType<Store['messagesAt']>,
  ): Promise<Delivery[]> | undefined {
    const dueMs = this.#store.steadyMs + request.leaseMs
    const notices = this.#lease(subscription, request.maxCount, { ...receiver, dueMs })
    if (notices.length === 0) return undefined
    const deadLetters = notices.map(({ offset }) => ({ ...subscription.leases.dead.get(offset)! }))
    const receipts = notices.map((notice) => subscription.noticeReceiptOf(notice))
    const selection = selectionOf(request)
    const toDelivery = (message: Envelope | Error, i: number): Delivery | [] => {
      const [notice, receipt] = [notices[i]!, receipts[i]!]
      const { offset, at: storedAt, attempt, reason: failure } = deadLetters[i]!
      if (notice.phase !== 'leased' || subscription.noticeReceiptOf(notice) !== receipt) return []
      const isReadable = !(message instanceof Error)
      if (!signal.aborted && isReadable && selects(selection, message, subscription.isByValue))
        return { message, offset, storedAt, attempt, receipt, failure }
      const reason = isReadable ? 'no consumer selects the message' : messageOf(message)
      const retry = { kind: 'retry', afterMs: undeliveredPauseMs, reason } as const
      this.settle(subscription, notice, signal.aborted ? release : retry)
      return []
    }
    return read(deadLetters).then((messages) => messages.flatMap(toDelivery))
  }

  #lease(
    subscription: Subscription,
    maxCount: number,
    terms: Pick<Task, 'consumer' | 'dueMs' | 'graceMs'>,
  ): Task[] {
    const { id, notices, leases } = subscription
    const leased: Task[] = []
    let remainingBytes = this.#store.limits.maxReceiveBytes
    for (let notice; leased.length < maxCount && remainingBytes > 0;) {
      if ((notice = notices.takeReady()) === undefined) break
      const deadLetter = leases.dead.get(notice.offset)
      if (deadLetter === undefined || notice.attempt >= maxFailureCalls) {
        this.#giveUp(subscription, notice, notice.reason || 'its consumer was lost')
        continue
      }
      remainingBytes -= deadLetter.sizeBytes
      if (remainingBytes < 0 && leased.length > 0) notices.putBack(notice)
      else {
        notices.lease(notice, terms)
        this.#store.setAttribute(id, failureMarkPrefix + notice.offset, `${notice.attempt}`)
        leased.push(notice)
      }
    }
    return leased
  }

  settle(subscription: Subscription, notice: Task, outcome: Outcome): void {
    const { id, notices } = subscription
    const { kind, reason } = outcome
    const name = failureMarkPrefix + notice.offset
    if (kind === 'ack') return this.#store.setAttribute(id, name, '')
    if (kind === 'dead' || (kind === 'retry' && notice.attempt >= maxFailureCalls))
      return this.#giveUp(subscription, notice, reason)
    const minMs = kind === 'retry' ? minPauseMs * 2 ** (notice.attempt - 1) : 0
    const afterMs = Math.max(outcome.afterMs, minMs)
    notices.settle(notice, { kind, afterMs, reason }, this.#store.steadyMs, Infinity)
    this.#store.setAttribute(id, name, `${notice.attempt}`)
  }

  /** The dead letter and its incident remain. */
  #giveUp({ id, topic, group }: Subscription, { offset }: Task, reason: string): void {
    this.#store.setAttribute(id, failureMarkPrefix + offset, '')
    this.#log.error(
      `onFailure of group "${group}" has not succeeded for the dead letter @${offset} of topic "${topic.name}": ${reason}`,
    )
  }
}
