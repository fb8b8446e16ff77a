/**
 * The trace store, without its thread and its server:
 *
 *     spans ─► assembler ─► (trace is complete) ─┬─► statistics of all calls ─► one row per 10 s
 *              a few seconds                     └─► sampled? ─► block of traces ─► one row
 *
 * Queries also see the data that has not been written yet.
 */
import {
  seriesStepOf,
  type Operation,
  type SeriesPoint,
  type ServiceMap,
  type StoreState,
  type Trace,
  type TraceSummary,
} from '../api.ts'
import { messageOf, type Clock } from '@settee/kit/internal'
import { observeError } from '../errors.ts'
import { addCallStats, createCallStats, summarize, type CallStats } from './call-stats.ts'
import { addCounts, countSpans, readKey, type FlowCounts } from './flows.ts'
import { TraceAssembler, assemblerLimits, type AssemblerLimits } from './trace-assembler.ts'
import type { Sink } from './otlp-span.ts'
import {
  fragmentQueryOf,
  createPrefilter,
  joinFragments,
  matches,
  summaryOf,
  termsOf,
  type TraceQuery,
} from './fragments.ts'
import { Sampling, type SamplingOptions } from './sampling.ts'
import { flowSteps, TraceDatabase, type Fragment } from './trace-database.ts'

export interface TraceStoreOptions extends SamplingOptions {
  /** The folder of the database file. Undefined keeps everything in memory. */
  readonly dir: string | undefined
  /** The size limit of the store. An in-memory store is also limited by {@link maxMemoryBytes}. */
  readonly maxBytes: number
  readonly maxAgeMs: number
  readonly clock: Pick<Clock, 'now' | 'monotonic'>
  readonly limits?: Partial<AssemblerLimits>
  /** Called when data is lost because it cannot be written, for example on a full disk. */
  readonly onWarning: (error: Error) => void
}

/** A block is written when it has this many spans and log lines. */
const maxBlockItems = 1000
const maxBlockBytes = 2 * 2 ** 20
/** The size limit of an in-memory store, which shares the memory of the coordinator's process. */
const maxMemoryBytes = 128 * 2 ** 20
/** A block that is not full is written after this time. */
const maxBlockWaitMs = 5000
/** The longest time from the arrival of a span until it is written. */
export const maxWaitMs: number = assemblerLimits.maxWaitMs + maxBlockWaitMs
/** The interval at which expired traces are deleted. */
const prunePeriodMs = 10_000
/** The maximum number of traces that one query examines. */
const maxExaminedTraces = 20_000
/** A search for a part of a name reads every block, and ends after this time. */
const maxScanMs = 1000

export class TraceStore {
  readonly sink: Sink
  /** The number of spans that could not be decoded or written. */
  droppedSpanCount = 0
  readonly #options: TraceStoreOptions
  readonly #database: TraceDatabase
  readonly #assembler: TraceAssembler
  readonly #sampling: Sampling
  readonly #maxBytes: number
  #unsampledTraceCount = 0
  #block: Fragment[] = []
  readonly #blockIds = new Set<string>()
  #blockItemCount = 0
  #blockBytes = 0
  #blockStartMs = 0
  #counts: FlowCounts = new Map()
  #countsAt: number
  #prunedMs = 0
  readonly #openedAt: number
  /** The interval lengths whose interval at `#openedAt` already had calls of an earlier process. */
  readonly #inheritedSteps: readonly number[]

  /** Throws if the database file cannot be used. */
  constructor(options: TraceStoreOptions) {
    this.#options = options
    this.#maxBytes = Math.min(
      options.maxBytes,
      options.dir === undefined ? maxMemoryBytes : Infinity,
    )
    this.#database = new TraceDatabase(options.dir)
    this.#assembler = new TraceAssembler({ ...assemblerLimits, ...options.limits })
    this.#sampling = new Sampling(options)
    this.#countsAt = this.#currentIntervalStart
    this.#openedAt = options.clock.now()
    this.#inheritedSteps = Object.values(flowSteps).filter((step) =>
      this.#database.hasFlows(step, Math.floor(this.#openedAt / step) * step),
    )
    this.sink = this.#assembler
  }

  /** The folder of the database file, or undefined if the store is in memory. */
  get dir(): string | undefined {
    return this.#options.dir
  }

  /**
   * Restores the spans that were accepted before a crash.
   *
   * @param replay replays the requests of the last few seconds before the crash. Spans that are
   *   already in the database are skipped.
   */
  restore(replay: (sink: Sink) => void): void {
    this.#assembler.nowMs = this.#options.clock.monotonic()
    replay(this.#assembler)
    this.#assembler.removeStored((traceId) => this.#database.read(traceId))
  }

  /**
   * Writes the completed traces and statistics, and deletes expired data when that is due. Call it
   * periodically, and before adding spans.
   */
  advance(): void {
    const nowMs = this.#options.clock.monotonic()
    this.#assembler.nowMs = nowMs
    this.#sample([...this.#assembler.takeComplete()])
    if (this.#block.length > 0 && nowMs - this.#blockStartMs >= maxBlockWaitMs) this.#writeBlock()
    if (this.#currentIntervalStart !== this.#countsAt) this.#writeCounts()
    if (nowMs - this.#prunedMs < prunePeriodMs) return
    this.#prunedMs = nowMs
    const { maxAgeMs, clock } = this.#options
    this.#tryWrite(0, () => this.#database.prune(clock.now() - maxAgeMs, this.#maxBytes))
  }

  /** Writes all buffered data and closes the database. */
  close(): void {
    this.#sample([...this.#assembler.takeComplete(true)])
    this.#writeBlock()
    this.#writeCounts()
    this.#database.close()
  }

  trace(traceId: string): Trace | null {
    const id = traceId.toLowerCase().padStart(32, '0')
    const fragments = this.#fragmentsOf(id)
    return fragments.length === 0 ? null : joinFragments(fragments)
  }

  traces(query: TraceQuery): readonly TraceSummary[] {
    const summariesById = new Map<string, TraceSummary>()
    const examinedIds = new Set<string>()
    const add = (traceId: string): void => {
      if (examinedIds.has(traceId)) return
      examinedIds.add(traceId)
      const trace = joinFragments(this.#fragmentsOf(traceId))
      if (matches(trace, query)) summariesById.set(trace.traceId, summaryOf(trace))
    }
    for (const { traceId } of [...this.#assembler.fragments, ...this.#block]) add(traceId)
    const fragmentQuery = fragmentQueryOf(query)
    let examinedCount = 0
    const { clock } = this.#options
    const deadlineMs = query.isNamePart ? clock.monotonic() + maxScanMs : Infinity
    for (const { newestAt, traceIds } of this.#database.find(
      termsOf(fragmentQuery),
      createPrefilter(fragmentQuery),
      query.before || Infinity,
    )) {
      if (newestAt < (query.notBefore ?? -Infinity)) break
      // No trace in this block or an older one can be among the newest results.
      if (
        summariesById.size >= query.limit &&
        newestAt < this.#findCutoffTime(summariesById, query.limit)
      )
        break
      for (const traceId of traceIds) add(traceId)
      if ((examinedCount += traceIds.length) >= maxExaminedTraces) break
      if (clock.monotonic() > deadlineMs) break
    }
    return [...summariesById.values()]
      .toSorted((one, other) => other.startedAt - one.startedAt)
      .slice(0, query.limit)
  }

  map(minutes: number): ServiceMap {
    const intervals = this.#intervalsOf(minutes)
    const counts = sumOf(intervals)
    const services: ServiceMap['services'][number][] = []
    const calls: ServiceMap['calls'][number][] = []
    for (const [key, stats] of counts) {
      const [kind, from, to] = readKey(key)
      if (kind === 'service') services.push({ name: from, ...summarize(stats) })
      if (kind === 'edge') calls.push({ from, to, ...summarize(stats) })
    }
    return { windowMs: this.#countedMsOf(minutes, intervals[0]!.at), services, calls }
  }

  operations(serviceFilter: string, minutes: number, limit: number): readonly Operation[] {
    return [...sumOf(this.#intervalsOf(minutes))]
      .toSorted(([, one], [, other]) => other.sumMs - one.sumMs)
      .flatMap(([key, stats]) => {
        const [kind, service, name] = readKey(key)
        if (kind === 'service' || kind === 'edge') return []
        if (serviceFilter !== '' && service !== serviceFilter) return []
        const { maxMs, exampleTraceId } = stats
        return [{ service, name, kind, ...summarize(stats), maxMs, exampleTraceId }]
      })
      .slice(0, limit)
  }

  series(service: string, name: string, minutes: number): readonly SeriesPoint[] {
    const matchesKey = (key: string): boolean => {
      const [kind, owner, operation] = readKey(key)
      if (name === '') return kind === 'service' && (service === '' || owner === service)
      return kind !== 'service' && kind !== 'edge' && owner === service && operation === name
    }
    return this.#intervalsOf(minutes).map(({ at, counts }) => {
      const sum: CallStats = createCallStats()
      for (const [key, stats] of counts) if (matchesKey(key)) addCallStats(sum, stats)
      return { at, ...summarize(sum), exampleTraceId: sum.exampleTraceId }
    })
  }

  state(): Omit<StoreState, 'otlpAddress'> {
    const { spanCount, sizeBytes, oldestAt } = this.#database
    return {
      spanCount: spanCount + this.#assembler.itemCount + this.#blockItemCount,
      sizeBytes,
      droppedSpanCount: this.droppedSpanCount,
      unsampledTraceCount: this.#unsampledTraceCount,
      oldestAt,
    }
  }

  get #currentIntervalStart(): number {
    return Math.floor(this.#options.clock.now() / flowSteps.fine) * flowSteps.fine
  }

  #fragmentsOf(traceId: string): readonly Fragment[] {
    const bufferedFragment = this.#assembler.get(traceId)
    return [
      ...this.#database.read(traceId),
      ...this.#block.filter((fragment) => fragment.traceId === traceId),
      ...(bufferedFragment === undefined ? [] : [bufferedFragment]),
    ]
  }

  /** Returns the start time of the oldest trace among the newest `limit` results. */
  #findCutoffTime(summariesById: ReadonlyMap<string, TraceSummary>, limit: number): number {
    const starts = [...summariesById.values()].map(({ startedAt }) => startedAt)
    return starts.toSorted((one, other) => other - one)[limit - 1]!
  }

  /** Samples traces that are complete so far. A trace with a stored fragment is always kept. */
  #sample(traces: readonly (readonly [fragment: Fragment, sizeBytes: number])[]): void {
    const { nowMs } = this.#assembler
    const otherIds: string[] = []
    const decisions = traces.map(([{ traceId, spans }]) => {
      const isKept = this.#sampling.shouldKeep(traceId, spans, nowMs) || this.#blockIds.has(traceId)
      if (!isKept) otherIds.push(traceId)
      return isKept
    })
    const areStored = this.#database.hasEach(otherIds)
    let otherIndex = 0
    traces.forEach(([fragment, sizeBytes], i) =>
      this.#countAndKeep(fragment, sizeBytes, decisions[i]! || areStored[otherIndex++]!),
    )
  }

  #countAndKeep(fragment: Fragment, sizeBytes: number, isKept: boolean): void {
    const { traceId, spans, logs } = fragment
    const { nowMs } = this.#assembler
    countSpans(this.#counts, spans, isKept ? traceId : '')
    if (!isKept) {
      this.#unsampledTraceCount++
      return
    }
    if (this.#block.length === 0) this.#blockStartMs = nowMs
    this.#block.push(fragment)
    this.#blockIds.add(traceId)
    this.#blockItemCount += spans.length + logs.length
    this.#blockBytes += sizeBytes
    if (this.#blockItemCount >= maxBlockItems || this.#blockBytes >= maxBlockBytes) {
      this.#writeBlock()
    }
  }

  #writeBlock(): void {
    const fragments = this.#block
    const itemCount = this.#blockItemCount
    this.#block = []
    this.#blockIds.clear()
    this.#blockItemCount = 0
    this.#blockBytes = 0
    if (fragments.length === 0) return
    this.#tryWrite(itemCount, () => {
      this.#database.write(fragments, this.#options.clock.now())
      if (this.#database.sizeBytes > this.#maxBytes) this.#prunedMs = -Infinity
    })
  }

  /** Drops data that cannot be written and continues, because later writes may succeed. */
  #tryWrite(itemCount: number, write: () => void): void {
    try {
      write()
    } catch (cause) {
      this.droppedSpanCount += itemCount
      const message = `traces cannot be written and are lost: ${messageOf(cause)}`
      this.#options.onWarning(observeError('SETTEE_OBSERVE_BUSY', message, { cause }))
    }
  }

  #writeCounts(): void {
    const [at, counts] = [this.#countsAt, this.#counts]
    if (counts.size > 0) this.#tryWrite(0, () => this.#database.writeFlows(at, counts))
    this.#counts = new Map()
    this.#countsAt = this.#currentIntervalStart
  }

  /**
   * Returns for how much of the last `minutes` calls were counted, in whole seconds.
   * @param firstAt the start of the first interval with calls, or of the one in progress.
   */
  #countedMsOf(minutes: number, firstAt: number): number {
    const step = seriesStepOf(minutes)
    const isInherited =
      firstAt + step <= this.#openedAt ||
      (firstAt <= this.#openedAt && this.#inheritedSteps.includes(step))
    const countedMs = this.#options.clock.now() - (isInherited ? firstAt : this.#openedAt)
    return Math.min(minutes * 60_000, Math.max(1, Math.ceil(countedMs / 1000)) * 1000)
  }

  /** Returns the intervals of the last `minutes`, including the one in progress. */
  #intervalsOf(minutes: number): readonly { readonly at: number; readonly counts: FlowCounts }[] {
    const step = seriesStepOf(minutes)
    const last = Math.floor(this.#countsAt / step) * step
    const first = Math.floor((last - minutes * 60_000) / step + 1) * step
    const intervals = [...this.#database.readFlows(step, first, last)]
    const currentCounts: FlowCounts = new Map()
    if (intervals.at(-1)?.at === last) addCounts(currentCounts, intervals.pop()!.counts)
    addCounts(currentCounts, this.#counts)
    for (const { traceId, spans } of this.#assembler.fragments)
      countSpans(currentCounts, spans, traceId)
    return [...intervals, { at: last, counts: currentCounts }]
  }
}

function sumOf(intervals: readonly { readonly counts: FlowCounts }[]): FlowCounts {
  const sum: FlowCounts = new Map()
  for (const { counts } of intervals) addCounts(sum, counts)
  return sum
}
