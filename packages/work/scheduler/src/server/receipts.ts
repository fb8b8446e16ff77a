/**
 * Reports whether an enqueue has stored a firing, and if not, how it compares with the first
 * enqueue that used its id.
 */
import { isSetteeError } from '@settee/kit/internal'
import { idOfCall } from '../core/call-ids.ts'
import { isErased } from '../core/erase.ts'
import { payloadLengthOf } from '../core/eviction/stored-rows.ts'
import { findFiring, toEndedPayload } from '../core/ended-lists.ts'
import type { Firing, State } from '../core/state.ts'
import { isWorkflowJob } from '../protocol/job-name.ts'
import type { SubmitResponse } from '../protocol/job-client.ts'
import type { Call, EnqueueVerdict } from '../protocol/worker-api.ts'
import type { Eviction } from './eviction/eviction.ts'
import type { WorkflowHistories } from '../histories/server/histories.ts'
import type { KeyedEnqueues } from './keyed-enqueues.ts'
import type { KnownIds } from './known-ids.ts'
import type { Claim, SchedulerCore } from './scheduler-core.ts'

interface Dependencies extends Pick<SchedulerCore, 'state' | 'enqueue'> {
  readonly eviction: Pick<Eviction, 'recall'>
  readonly keyedEnqueues: Pick<KeyedEnqueues, 'findJoinedId'>
  readonly knownIds: Pick<KnownIds, 'recall' | 'refine'>
  readonly histories: Pick<WorkflowHistories, 'launch' | 'check'>
}

export class Receipts {
  readonly #scheduler: Dependencies
  /**
   * The id of the last firing that was reported as stored. Two enqueues with the same id may wait
   * for the same flush. They resolve in order, so only the first is reported as stored.
   */
  #lastStoredId = 0

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Resolves when the firing is durable, or is known to be a duplicate. */
  async enqueue(
    call: Call,
    claim?: Claim,
    cause: 'call' | 'person' = 'call',
  ): Promise<EnqueueVerdict> {
    const { state, histories, knownIds } = this.#scheduler
    if (isWorkflowJob(call.job)) return histories.launch(call, undefined, cause, claim)
    const recalled = knownIds.recall(call)
    const earlier = recalled instanceof Promise ? await recalled : recalled
    if (earlier !== undefined) return earlier
    const { lastFiringId } = state
    const id = await this.#scheduler.enqueue(call, cause, claim)
    if (id <= lastFiringId || id <= this.#lastStoredId) {
      if (call.keying === undefined) await this.#recall(call)
      return knownIds.refine(call, compareWithOriginal(state, call, id))
    }
    this.#lastStoredId = id
    return 'stored'
  }

  async submit(call: Call, isCheck: boolean): Promise<SubmitResponse> {
    const verdict = await (isCheck ? this.probe(call) : this.enqueue(call))
    const mayHaveJoined = verdict === 'duplicate' && call.keying !== undefined
    return {
      verdict,
      joinedId: mayHaveJoined ? this.#scheduler.keyedEnqueues.findJoinedId(call) : '',
    }
  }

  /** Returns what {@link enqueue} would return now, without enqueuing anything. */
  async probe(call: Call): Promise<EnqueueVerdict> {
    const { knownIds } = this.#scheduler
    await this.#recall(call)
    return (await knownIds.recall(call)) ?? knownIds.refine(call, this.check(call))
  }

  /** Like {@link probe}, if the original is not evicted. */
  check(call: Call): EnqueueVerdict {
    const { state, histories } = this.#scheduler
    if (isWorkflowJob(call.job)) return histories.check(call)
    const id = idOfCall(state, call.job, call.id)
    return id === undefined ? 'stored' : compareWithOriginal(state, call, id)
  }

  async #recall({ job, id }: Call): Promise<void> {
    try {
      await this.#scheduler.eviction.recall(job, id)
    } catch (error) {
      // The original has ended, and its rows are gone.
      if (!isSetteeError(error, 'SETTEE_JOB_NOT_FOUND')) throw error
    }
  }
}

function compareWithOriginal(
  state: State,
  { job: name, payload, at, delayMs, keying }: Call,
  id: number,
): EnqueueVerdict {
  // The firing may have the payload of another enqueue with the same key.
  if (keying !== undefined) return 'duplicate'
  const job = state.jobs.get(name)
  const original = state.firings.get(id) ?? (job && findFiring(state, job, id))
  if (original === undefined) return 'duplicate'
  if (original.stop === 'cancelled' && original.phase !== 'succeeded') return 'cancelled'
  if (isErased(original)) return 'duplicate'
  const hasSamePayload = hasPayload(original, payload, state.firings.has(id))
  // A delay is relative to the time of each attempt. A retried enqueue therefore cannot be
  // distinguished from an enqueue for a different time, and the times count as equal.
  const isWaiting = original.phase === 'deferred' && original.scheduledAt > state.at
  const hasSameTime = delayMs > 0 || (at > 0 ? original.scheduledAt === at : !isWaiting)
  return hasSamePayload && hasSameTime ? 'duplicate' : 'different'
}

function hasPayload(original: Firing, payload: string, isOpen: boolean): boolean {
  // If the rows of an evicted firing could not be read, only the payload's length is known.
  if (original.payload === '') return payloadLengthOf(original) === payload.length
  return original.payload === payload || (!isOpen && original.payload === toEndedPayload(payload))
}
