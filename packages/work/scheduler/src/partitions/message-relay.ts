/** Sends and receives the messages of core/partitions/messages.ts. */
import { backoffMs, messageOf, runWithContext, sleep } from '@settee/kit/internal'
import type { Envelope } from '../core/partitions/commands.ts'
import { ownerOf } from '../core/partitions/layout.ts'
import { startsTarget } from '../histories/core/restarts.ts'
import { movedError } from '../errors.ts'
import { measureBytes } from '../histories/protocol/fields.ts'
import type { Reply } from '../histories/protocol/history.ts'
import { ignoreLostHistory } from '../server/eviction/failures.ts'
import type { Scheduler } from '../server/scheduler.ts'
import { nextHop, type Locator } from './locator.ts'
import type { Pause } from './pause.ts'
import type { CallPartition, ServiceHandlers } from './services.ts'

const maxBatchCount = 256
const maxBatchBytes = 2 ** 18
/** For each partition, so that one that is away delays no message to another. */
const maxTargetsInFlight = 256
const maxUnsettledCount = 1000
const backoff = { minMs: 20, maxMs: 1000 }

interface Lane {
  /** The `callName` of each target that waits. */
  readonly waiting: Set<string>
  activeCount: number
}

export class MessageRelay {
  /** Why the last attempt for a target has failed, by its `callName`. */
  readonly problems = new Map<string, string>()
  readonly #scheduler: Scheduler
  readonly #locator: Locator
  readonly #call: CallPartition
  readonly #pause: Pause
  /** By the owner of the targets. */
  readonly #lanes = new Map<number, Lane>()
  readonly #targets = new Set<string>()
  readonly #askedSenders = new Set<number>()
  #isStopped = false

  constructor(scheduler: Scheduler, locator: Locator, call: CallPartition, pause: Pause) {
    this.#scheduler = scheduler
    this.#locator = locator
    this.#call = call
    this.#pause = pause
  }

  readonly services: Pick<ServiceHandlers, 'deliver' | 'listUnsettled'> = {
    deliver: ({ from, envelopes, hops }) => {
      const { job, id } = envelopes[0]!.target
      return this.#locator.locate(job, id, (partition) =>
        partition === this.#scheduler.state.partition!.index
          ? this.#receive(from, envelopes)
          : this.#call(partition, 'deliver', { from, envelopes, hops: nextHop(hops, id) }),
      )
    },
    listUnsettled: () => {
      const { outbox, lastSequence } = this.#locator.requireLayout()
      const unsettled = outbox.keys().take(maxUnsettledCount).toArray()
      const settledUpTo = outbox.size > unsettled.length ? unsettled.at(-1)! : lastSequence
      return { settledUpTo, unsettled }
    },
  }

  start(): void {
    for (const name of this.#scheduler.state.partition?.queues.keys() ?? []) this.add(name)
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Call this when the outbox has a message to this target. It may be in the middle of a command. */
  add(name: string): void {
    if (this.#targets.has(name)) return
    this.#targets.add(name)
    const { layout, queues } = this.#scheduler.state.partition!
    const owner = ownerOf(layout, queues.get(name)!.values().next().value!.target.job, name)
    const lane = this.#lanes.get(owner) ?? { waiting: new Set(), activeCount: 0 }
    this.#lanes.set(owner, lane)
    lane.waiting.add(name)
    if (lane.activeCount >= maxTargetsInFlight) return
    lane.activeCount++
    runWithContext({}, () => queueMicrotask(() => void this.#drain(lane)))
  }

  /** Asks the senders which receipts are no longer needed. */
  sweep(): void {
    for (const [from, { receipts }] of this.#scheduler.state.partition?.inboxes ?? [])
      if (receipts.size > 0 && !this.#askedSenders.has(from)) void this.#forget(from)
  }

  async #drain(lane: Lane): Promise<void> {
    const { state, clock, random } = this.#scheduler
    let failures = 0
    for (const name of lane.waiting) {
      if (this.#isStopped) break
      lane.waiting.delete(name)
      try {
        await this.#send(takeBatch(state.partition!.queues.get(name) ?? []))
        this.problems.delete(name)
        failures = 0
      } catch (error) {
        this.problems.set(name, messageOf(error))
        if (!this.#isStopped) await sleep(backoffMs(++failures, backoff, random), clock)
      }
      if (state.partition!.queues.has(name)) lane.waiting.add(name)
      else {
        this.#targets.delete(name)
        this.problems.delete(name)
      }
    }
    lane.activeCount--
  }

  async #send(envelopes: readonly Envelope[]): Promise<void> {
    if (envelopes.length === 0) return
    const { state, writer } = this.#scheduler
    const replies = await this.services.deliver({
      from: state.partition!.index,
      envelopes,
      hops: 0,
    })
    this.#pause.check()
    await Promise.all(
      envelopes.map(({ sequence }, i) =>
        writer.submit('settle', { sequence, reply: replies[i] ?? undefined }),
      ),
    )
  }

  async #receive(from: number, envelopes: readonly Envelope[]): Promise<(Reply | null)[]> {
    const { state, writer, eviction, histories } = this.#scheduler
    const { job, id } = envelopes[0]!.target
    const findReceipt = ({ sequence }: Envelope) =>
      state.partition!.inboxes.get(from)?.receipts.get(sequence)
    if (!envelopes.every(findReceipt)) {
      await eviction.recall(job, id, 0)?.catch(ignoreLostHistory)
      const start = envelopes.find(({ message, target }) =>
        message.kind === 'signal'
          ? startsTarget(state, target, message.signal.text)
          : message.kind === 'start',
      )
      const cost = { sizeBytes: measureBytes(envelopes), startCount: start ? 1 : 0 }
      const { admission } = histories
      const shortage = start
        ? admission.findStartShortage(start.target.job, { ...cost, startCount: 0 })
        : ''
      this.#pause.check()
      const write = writer.submit('receive', { from, envelopes, shortage })
      if ((await admission.during(cost, write)) === 0) throw movedError(id)
    }
    // Without a receipt, the sender has settled the message already.
    return envelopes.map((one) => findReceipt(one)?.reply ?? null)
  }

  async #forget(from: number): Promise<void> {
    const { state, writer } = this.#scheduler
    this.#askedSenders.add(from)
    try {
      const { settledUpTo, unsettled } = await this.#call(from, 'listUnsettled', {})
      const open = new Set(unsettled)
      const sequences = state.partition!.inboxOf(from).receipts.keys()
      if (this.#isStopped || !sequences.some((one) => one <= settledUpTo && !open.has(one))) return
      this.#pause.check()
      await writer.submit('forget', { from, settledUpTo, unsettled })
    } catch {
      // The next sweep asks again, and a partition that stays away is an incident of its own.
    } finally {
      this.#askedSenders.delete(from)
    }
  }
}

function takeBatch(queue: Iterable<Envelope>): Envelope[] {
  const batch: Envelope[] = []
  let sizeBytes = 0
  for (const envelope of queue) {
    sizeBytes += measureBytes(envelope)
    if (batch.length === maxBatchCount || (batch.length > 0 && sizeBytes > maxBatchBytes)) break
    batch.push(envelope)
  }
  return batch
}
