/**
 * Recognises the ids that callers use again, long after the recent ids have dropped them. Only the
 * leader asks, so a replay does not depend on the answers.
 *
 *     the recent ids   every id, for ten minutes or more; see core/call-ids.ts
 *     the kept ids     those with a stamp, with their content hash; see core/kept-ids.ts
 *     open firings     those of ordinary jobs, in memory or in blocks
 *     the archive      those of sagas and workflows
 */
import { defaultMaxDisplacedIds, isSameContent } from '@settee/kit/internal'
import { callName, findDurableStub, idOfCall, signalName } from '../core/call-ids.ts'
import { isErased } from '../core/erase.ts'
import { roundExpiry, type NewIds } from '../core/kept-ids.ts'
import { defaultIdRetentionMs } from '../core/limits.ts'
import type { Firing } from '../core/state.ts'
import { jobError } from '../errors.ts'
import { resolveText } from '../histories/core/staging.ts'
import { removeRunHead } from '../histories/protocol/runs.ts'
import type { SignalCall } from '../protocol/durable.ts'
import { isWorkflowJob, parseJobName } from '../protocol/job-name.ts'
import { parseMark } from '../protocol/marked-text.ts'
import { createRefusal } from '../protocol/refusals.ts'
import type { Stamp } from '../protocol/stamp.ts'
import type { Call, EnqueueVerdict } from '../protocol/worker-api.ts'
import type { Eviction } from './eviction/eviction.ts'
import type { SchedulerCore } from './scheduler-core.ts'

interface Dependencies extends Pick<
  SchedulerCore,
  'state' | 'limits' | 'writer' | 'now' | 'steadyMs'
> {
  readonly eviction: Pick<Eviction, 'blocks'>
  readonly hasFormatVersion: (version: number) => boolean
}

/**
 * Finds the last firing of an id in an archive. It returns undefined at once if that has none, and
 * rejects with SETTEE_JOB_BUSY if it cannot tell.
 */
type ArchiveLookup = (job: string, id: string) => Promise<Firing | undefined> | undefined
type Repetition = 'duplicate' | 'different'
type SignalId = Omit<SignalCall, 'text'>

/** An incident is raised at this share of the limit. */
const warningShare = 0.75
const remedy = 'shorten --job.id-retention, or raise --job.max-remembered'

export class KnownIds {
  /** By the kind of job. The modules that have the archives set them. */
  readonly archives = new Map<string, ArchiveLookup>()
  readonly #scheduler: Dependencies
  /** By `callName`. Concurrent calls share one, and so keep their order. */
  readonly #lookups = new Map<string, Promise<Firing | undefined>>()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Returns the verdict on an enqueue whose first firing has left memory, or else undefined. */
  recall(call: Call): Repetition | Promise<Repetition | undefined> | undefined {
    const { state } = this.#scheduler
    const { job, id, stamp } = call
    if (stamp === undefined || this.#mayReuseId(call)) return undefined
    const name = callName(job, id)
    if (!parseJobName(job).isDurable)
      return idOfCall(state, job, id) === undefined
        ? (this.judge(name, stamp) ?? this.#recallOpen(call))
        : undefined
    if (!this.#lookups.has(name)) {
      const known = this.#isInMemory(job, id) ? undefined : this.judge(name, stamp)
      if (known !== undefined) return known
    }
    return this.findArchived(job, id)?.then((firing) => firing && this.#compare(firing, call))
  }

  /** Finds the firing of an id that only the archive has. Returns undefined if there is nothing to wait for. */
  findArchived(job: string, id: string): Promise<Firing | undefined> | undefined {
    const name = callName(job, id)
    if (!this.#lookups.has(name) && !this.#isInMemory(job, id)) {
      const lookup = this.archives
        .get(parseJobName(job).kind)?.(job, id)
        ?.then((firing) => (this.#isInMemory(job, id) ? undefined : firing))
        .finally(() => this.#lookups.delete(name))
      if (lookup !== undefined) this.#lookups.set(name, lookup)
    }
    return this.#lookups.get(name)
  }

  /** Replaces a comparison of payloads, which knows nothing of the order of keys or of fresh times. */
  refine({ job, id, stamp }: Call, verdict: EnqueueVerdict): EnqueueVerdict {
    if (stamp === undefined || (verdict !== 'duplicate' && verdict !== 'different')) return verdict
    const name = callName(job, id)
    const hasHashes = stamp.contentHash && this.#scheduler.state.keptIds.find(name)?.contentHash
    return hasHashes ? this.judge(name, stamp)! : verdict
  }

  /** Returns undefined unless the name is kept. A derived id is renewed, because its handler still fails. */
  judge(name: string, stamp: Stamp | undefined): Repetition | undefined {
    const { state, writer } = this.#scheduler
    const kept = stamp && state.keptIds.find(name)
    if (kept === undefined) return undefined
    const { contentHash } = kept
    const untilMs = this.#expiryAfter(0)
    if (stamp!.isDerived && untilMs > kept.untilMs)
      writer.decide('keepIds', { ids: [{ name, contentHash, untilMs }] })
    return isSameContent(contentHash, stamp!.contentHash) ? 'duplicate' : 'different'
  }

  /** Whether the id of a signal or request is kept. Throws SETTEE_JOB_REFUSED if the content differs. */
  hasSignal({ job, id, signalId, stamp }: SignalId): boolean {
    const verdict = stamp && this.judge(signalName(job, id, signalId), stamp)
    if (verdict !== 'different') return verdict !== undefined
    throw createRefusal('otherContent', `the id "${signalId}" was used before, with other content`)
  }

  /** Returns the `ids` of the command that stores this enqueue. Throws SETTEE_JOB_FULL. */
  listForStart(call: Call): NewIds | undefined {
    const { job, id, stamp, at, delayMs } = call
    if (stamp === undefined || this.#mayReuseId(call)) return undefined
    const name = callName(job, id)
    if (!parseJobName(job).isDurable)
      return this.list(name, stamp, Math.max(at - this.#scheduler.now, delayMs))
    // The archive has the id and the payload, so the rest of the room is left to other ids.
    return stamp.isDerived || this.#usedShare() < 0.5 ? this.list(name, stamp) : undefined
  }

  /** Like {@link listForStart}. */
  listForSignal({ job, id, signalId, stamp }: SignalId): NewIds | undefined {
    return stamp && this.list(signalName(job, id, signalId), stamp)
  }

  /** Like {@link listForStart}. */
  list(name: string, { contentHash }: Stamp, delayMs = 0): NewIds | undefined {
    if (!this.#scheduler.hasFormatVersion(6)) return undefined
    if (this.#usedShare() >= 1) throw jobError('SETTEE_JOB_FULL', this.describeShortage()!.message)
    return [{ name, contentHash, untilMs: this.#expiryAfter(delayMs) }]
  }

  /** Returns undefined unless the kept ids are near their limit. */
  describeShortage(): { readonly count: number; readonly message: string } | undefined {
    const { state, limits, steadyMs } = this.#scheduler
    if (this.#usedShare() < warningShare) return undefined
    const { maxDisplacedIds = defaultMaxDisplacedIds } = limits
    const count = state.keptIds.countAt(steadyMs)
    const message = `${count} ids of jobs, starts and signals are kept to detect duplicates, and new ones are refused at ${maxDisplacedIds}; ${remedy}`
    return { count, message }
  }

  /** A firing may be open for longer than its id is kept, and a generated id is not kept at all. */
  #recallOpen({ job: name, id, payload }: Call): ReturnType<KnownIds['recall']> {
    const { state, eviction, steadyMs } = this.#scheduler
    const job = state.jobs.get(name)
    const found = job?.backlog && eviction.blocks.finder.findById(job, id, steadyMs)
    const compare = (firing: Firing | undefined): Repetition | undefined =>
      firing && (firing.payload === payload ? 'duplicate' : 'different')
    return found instanceof Promise ? found.then(compare) : compare(found)
  }

  #usedShare(): number {
    const { state, limits, steadyMs } = this.#scheduler
    return state.keptIds.countAt(steadyMs) / (limits.maxDisplacedIds ?? defaultMaxDisplacedIds)
  }

  #expiryAfter(delayMs: number): number {
    const { limits, steadyMs } = this.#scheduler
    return roundExpiry(steadyMs, delayMs + (limits.idRetentionMs ?? defaultIdRetentionMs))
  }

  /** One of Dapr's workflows may take the id of one that has ended. */
  #mayReuseId({ job, payload }: Call): boolean {
    const text = isWorkflowJob(job) ? resolveText(this.#scheduler.state, job, payload) : undefined
    return text !== undefined && parseMark(text).kind === 'reusing'
  }

  #isInMemory(job: string, id: string): boolean {
    const { state } = this.#scheduler
    return state.durables.has(callName(job, id)) || findDurableStub(state, job, id) !== undefined
  }

  /** A later generation and an erased firing no longer have the first payload. */
  #compare(original: Firing, { job, payload }: Call): Repetition {
    const text = resolveText(this.#scheduler.state, job, payload)
    const isComparable = text !== undefined && !original.history!.generation && !isErased(original)
    return isComparable && removeRunHead(text) !== original.payload ? 'different' : 'duplicate'
  }
}
