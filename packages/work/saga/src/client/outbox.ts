/**
 * Signals and cancellations in a global transaction. Each is checked, stored in a branch, and sent
 * when that branch is confirmed. If the saga cannot take it by then, the control plane keeps it as
 * an incident, so that the transaction can end.
 */
import type { AppContext } from '@settee/boot/internal'
import { hash53, isSetteeError, type Clock } from '@settee/kit/internal'
import type { SignalBranches } from '@settee/scheduler/internal/durable'
import type { Refusal, Responses } from '../client-protocol.ts'
import { sagaError } from '../errors.ts'
import { unlessAborted } from './deadline.ts'
import type { DurableLink, SignalCall } from './durable-link.ts'

/** The context of a branch. `text` is base64, because JSON in JSON can double in size. @format */
export interface Delivery extends SignalCall {
  readonly version: number
  readonly isCancel: boolean
  /** Whether the event may be dropped if the saga has ended. */
  readonly mayBeUnused: boolean
  /** Until this time, a saga that does not exist is expected to start. */
  readonly awaitsStartUntil: number
}

export type Join = SignalBranches['join']

export interface OutboxRequest extends SignalCall, Pick<Delivery, 'isCancel' | 'mayBeUnused'> {
  /** Whether the same transaction starts the saga. */
  readonly followsStart: boolean
}

const version = 1
/** Short, so that a transaction can commit while the scheduler is unavailable. */
const checkTimeoutMs = 1000
const startTimeoutMs = 300_000
const cancelWaitMs = 2000

export class Outbox {
  readonly #clock: Clock
  readonly #link: DurableLink
  readonly #join: Join

  constructor({ clock }: AppContext, link: DurableLink, join: Join) {
    this.#clock = clock
    this.#link = link
    this.#join = join
  }

  /** Joins the running transaction, unless the result has a refusal or `isDuplicate`. */
  async add(request: OutboxRequest): Promise<Responses['check']> {
    const { followsStart: _followsStart, text, ...fields } = request
    const { job, id, isCancel } = fields
    const checked = await this.#check(request)
    if (checked?.refusal !== undefined || checked?.isDuplicate) return checked
    const name = job.split('@', 1)[0]!
    const awaitsStartUntil = checked ? 0 : Math.floor(this.#clock.now()) + startTimeoutMs
    const base64 = Buffer.from(text).toString('base64')
    const delivery: Delivery = { version, ...fields, text: base64, awaitsStartUntil }
    await this.#join(delivery, {
      summary: `${isCancel ? 'cancel' : 'signal'} ${name} with id ${id}`,
      orderKey: `saga:${hash53(`${name} ${id}`)}`,
      lane: name,
      requiredRight: ['enqueue', name],
    })
    return {}
  }

  /** The coordinator repeats this until it resolves. */
  async confirm(delivery: Delivery): Promise<void> {
    if (delivery.version !== version)
      throw sagaError('SETTEE_SAGA_UNSUPPORTED', 'a newer release must confirm this branch')
    const { job, id, signalId } = delivery
    const text = Buffer.from(delivery.text, 'base64').toString()
    const cause = await this.#deliver({ ...delivery, text })
    if (cause === undefined || (cause === 'ended' && delivery.mayBeUnused)) return
    await this.#link.query('an undelivered signal', job, 'keep', { id, signalId, text, cause })
  }

  /** Returns undefined if the saga has yet to start, or if the scheduler does not answer. */
  async #check(request: OutboxRequest): Promise<Responses['check'] | undefined> {
    const { job, id, signalId, isCancel } = request
    const feature = `${isCancel ? 'cancel' : 'signal'}() inside tx.run`
    const timeout = new AbortController()
    const timer = this.#clock.after(checkTimeoutMs, () => timeout.abort())
    try {
      const checking = this.#link.query(feature, job, 'check', { id, signalId, isCancel })
      return await unlessAborted(checking, timeout.signal)
    } catch (error) {
      if (request.followsStart && isSetteeError(error, 'SETTEE_SAGA_NOT_FOUND')) return undefined
      if (isSetteeError(error) && error.retryable) return undefined
      throw error
    } finally {
      timer.cancel()
    }
  }

  /** Returns why the saga will never take the delivery. Throws if a later attempt may succeed. */
  async #deliver(delivery: Delivery): Promise<Refusal['cause'] | undefined> {
    const { job, id, signalId, text } = delivery
    try {
      if (!delivery.isCancel) {
        await this.#link.signal({ job, id, signalId, text })
        return undefined
      }
      const decision = await this.#link.cancel({ job, id, signalId, text }, cancelWaitMs)
      if ('refusal' in decision) return decision.refusal.cause
      if (decision.outcome !== 'pending') return undefined
      throw sagaError('SETTEE_SAGA_TIMEOUT', `no worker has decided on cancelling "${id}" yet`)
    } catch (error) {
      if (!isSetteeError(error)) throw error
      if (error.code === 'SETTEE_SAGA_CONFLICT') return error.details['cause'] as Refusal['cause']
      if (error.code === 'SETTEE_SAGA_NOT_FOUND' && this.#clock.now() >= delivery.awaitsStartUntil)
        return 'unknown'
      throw error
    }
  }
}
