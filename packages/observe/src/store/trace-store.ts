/**
 * The store of traces, without its thread and its port:
 *
 *     spans ─► gathering ─► (trace is complete) ─┬─► figures of all calls ─► a row each 10 s
 *              some seconds                      └─► kept? ─► block of traces ─► a row
 *
 * Whoever asks sees also what has not been written yet.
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
import { messageOf, type Clock } from '@settee/kit'
import { observeError } from '../errors.ts'
import { addFigures, createFigures, flowOf, type Figures } from './figures.ts'
import { addCounts, countSpans, readKey, type FlowCounts } from './flows.ts'
import { Gathering, gatheringLimits, type GatheringLimits } from './gathering.ts'
import type { Sink } from './otlp-span.ts'
import {
  clueOf,
  createGlance,
  joinPieces,
  matches,
  summaryOf,
  termsOf,
  type TraceQuery,
} from './pieces.ts'
import { Sampling, type SamplingOptions } from './sampling.ts'
import { flowSteps, TraceDatabase, type Piece } from './trace-database.ts'

export interface TraceStoreOptions extends SamplingOptions {
  /** Folder for its file; undefined keeps all in memory. */
  readonly dir: string | undefined
  /** In memory it is {@link maxMemoryBytes} at most. */
  readonly maxBytes: number
  readonly maxAgeMs: number
  readonly clock: Pick<Clock, 'now' | 'monotonic'>
  readonly limits?: Partial<GatheringLimits>
  /** Told when something cannot be written, as on a full disk; then it is lost. */
  readonly onWarning: (error: Error) => void
}

/** Spans and log lines of a block; it is written when it has as many. */
const maxBlockItems = 1000
const maxBlockBytes = 2 * 2 ** 20
/** Without a file, traces take the memory of the coordinator. */
const maxMemoryBytes = 128 * 2 ** 20
/** Longest time until it is written anyway, in ms. */
const maxBlockWaitMs = 5000
/** Everything is written at the latest after so many ms. */
export const maxWaitMs: number = gatheringLimits.maxWaitMs + maxBlockWaitMs
/** How often is looked for what is too old, in ms. */
const prunePeriodMs = 10_000
/** Traces that are looked at for one answer. */
const maxExamined = 20_000

export class TraceStore {
  readonly sink: Sink
  /** Spans that could not be read or written. */
  droppedSpanCount = 0
  readonly #options: TraceStoreOptions
  readonly #database: TraceDatabase
  readonly #gathering: Gathering
  readonly #sampling: Sampling
  readonly #maxBytes: number
  #unsampledTraceCount = 0
  #block: Piece[] = []
  readonly #blockIds = new Set<string>()
  #blockItemCount = 0
  #blockBytes = 0
  #blockStartMs = 0
  #counts: FlowCounts = new Map()
  #countsAt: number
  #prunedMs = 0

  /** Throws when its file cannot be used. */
  constructor(options: TraceStoreOptions) {
    this.#options = options
    this.#maxBytes = Math.min(
      options.maxBytes,
      options.dir === undefined ? maxMemoryBytes : Infinity,
    )
    this.#database = new TraceDatabase(options.dir)
    this.#gathering = new Gathering({ ...gatheringLimits, ...options.limits })
    this.#sampling = new Sampling(options)
    this.#countsAt = this.#interval
    this.sink = this.#gathering
  }

  /** Where it is kept; undefined when in memory only. */
  get dir(): string | undefined {
    return this.#options.dir
  }

  /**
   * Takes what was taken before the process was killed.
   *
   * @param fill gives all of the last seconds, also what is written already; that is left out.
   */
  restore(fill: (sink: Sink) => void): void {
    this.#gathering.nowMs = this.#options.clock.monotonic()
    fill(this.#gathering)
    this.#gathering.removeKnown((traceId) => this.#database.read(traceId))
  }

  /** To be called before something is added, and now and then. */
  advance(): void {
    const nowMs = this.#options.clock.monotonic()
    this.#gathering.nowMs = nowMs
    for (const complete of this.#gathering.takeComplete()) this.#settle(...complete)
    if (this.#block.length > 0 && nowMs - this.#blockStartMs >= maxBlockWaitMs) this.#writeBlock()
    if (this.#interval !== this.#countsAt) this.#writeCounts()
    if (nowMs - this.#prunedMs < prunePeriodMs) return
    this.#prunedMs = nowMs
    const { maxAgeMs, clock } = this.#options
    this.#write(0, () => this.#database.prune(clock.now() - maxAgeMs, this.#maxBytes))
  }

  /** Writes everything. */
  close(): void {
    for (const complete of this.#gathering.takeComplete(true)) this.#settle(...complete)
    this.#writeBlock()
    this.#writeCounts()
    this.#database.close()
  }

  trace(traceId: string): Trace | null {
    const id = traceId.toLowerCase().padStart(32, '0')
    const pieces = this.#piecesOf(id)
    return pieces.length === 0 ? null : joinPieces(pieces)
  }

  traces(query: TraceQuery): readonly TraceSummary[] {
    const found = new Map<string, TraceSummary>()
    const seen = new Set<string>()
    const add = (traceId: string): void => {
      if (seen.has(traceId)) return
      seen.add(traceId)
      const trace = joinPieces(this.#piecesOf(traceId))
      if (matches(trace, query)) found.set(trace.traceId, summaryOf(trace))
    }
    for (const { traceId } of [...this.#gathering.pieces, ...this.#block]) add(traceId)
    const clue = clueOf(query)
    let examinedCount = 0
    for (const { newestAt, traceIds } of this.#database.find(
      termsOf(clue),
      createGlance(clue),
      query.before || Infinity,
    )) {
      // No trace of this block or an older one is among the newest any more.
      if (found.size >= query.limit && newestAt < this.#lastOf(found, query.limit)) break
      for (const traceId of traceIds) add(traceId)
      if ((examinedCount += traceIds.length) >= maxExamined) break
    }
    return [...found.values()]
      .toSorted((one, other) => other.startedAt - one.startedAt)
      .slice(0, query.limit)
  }

  map(minutes: number): ServiceMap {
    const counts = this.#countsOf(minutes)
    const services: ServiceMap['services'][number][] = []
    const calls: ServiceMap['calls'][number][] = []
    for (const [key, figures] of counts) {
      const [kind, from, to] = readKey(key)
      if (kind === 'service') services.push({ name: from, ...flowOf(figures) })
      if (kind === 'edge') calls.push({ from, to, ...flowOf(figures) })
    }
    return { windowMs: minutes * 60_000, services, calls }
  }

  operations(wanted: string, minutes: number, limit: number): readonly Operation[] {
    return [...this.#countsOf(minutes)]
      .toSorted(([, one], [, other]) => other.sumMs - one.sumMs)
      .flatMap(([key, figures]) => {
        const [kind, service, name] = readKey(key)
        if (kind === 'service' || kind === 'edge') return []
        if (wanted !== '' && service !== wanted) return []
        const { maxMs, exampleTraceId } = figures
        return [{ service, name, kind, ...flowOf(figures), maxMs, exampleTraceId }]
      })
      .slice(0, limit)
  }

  series(service: string, name: string, minutes: number): readonly SeriesPoint[] {
    const isWanted = (key: string): boolean => {
      const [kind, owner, operation] = readKey(key)
      if (name === '') return kind === 'service' && (service === '' || owner === service)
      return kind !== 'service' && kind !== 'edge' && owner === service && operation === name
    }
    return this.#intervalsOf(minutes).map(({ at, counts }) => {
      const sum: Figures = createFigures()
      for (const [key, figures] of counts) if (isWanted(key)) addFigures(sum, figures)
      return { at, ...flowOf(sum), exampleTraceId: sum.exampleTraceId }
    })
  }

  state(): Omit<StoreState, 'otlpAddress'> {
    const { spanCount, sizeBytes, oldestAt } = this.#database
    return {
      spanCount: spanCount + this.#gathering.itemCount + this.#blockItemCount,
      sizeBytes,
      droppedSpanCount: this.droppedSpanCount,
      unsampledTraceCount: this.#unsampledTraceCount,
      oldestAt,
    }
  }

  get #interval(): number {
    return Math.floor(this.#options.clock.now() / flowSteps.fine) * flowSteps.fine
  }

  #piecesOf(traceId: string): readonly Piece[] {
    const waiting = this.#gathering.get(traceId)
    return [
      ...this.#database.read(traceId),
      ...this.#block.filter((piece) => piece.traceId === traceId),
      ...(waiting === undefined ? [] : [waiting]),
    ]
  }

  /** Begin of the last trace that would be shown. */
  #lastOf(found: ReadonlyMap<string, TraceSummary>, limit: number): number {
    const starts = [...found.values()].map(({ startedAt }) => startedAt)
    return starts.toSorted((one, other) => other - one)[limit - 1]!
  }

  /** A trace is complete, for now. */
  #settle(piece: Piece, sizeBytes: number): void {
    const { traceId, spans, logs } = piece
    const nowMs = this.#gathering.nowMs
    const isKept =
      this.#sampling.keeps(traceId, spans, nowMs) ||
      this.#blockIds.has(traceId) ||
      this.#database.has(traceId)
    countSpans(this.#counts, spans, isKept ? traceId : '')
    if (!isKept) {
      this.#unsampledTraceCount++
      return
    }
    if (this.#block.length === 0) this.#blockStartMs = nowMs
    this.#block.push(piece)
    this.#blockIds.add(traceId)
    this.#blockItemCount += spans.length + logs.length
    this.#blockBytes += sizeBytes
    if (this.#blockItemCount >= maxBlockItems || this.#blockBytes >= maxBlockBytes) {
      this.#writeBlock()
    }
  }

  #writeBlock(): void {
    const pieces = this.#block
    const itemCount = this.#blockItemCount
    this.#block = []
    this.#blockIds.clear()
    this.#blockItemCount = 0
    this.#blockBytes = 0
    if (pieces.length === 0) return
    this.#write(itemCount, () => {
      this.#database.write(pieces, this.#options.clock.now())
      if (this.#database.sizeBytes > this.#maxBytes) this.#prunedMs = -Infinity
    })
  }

  /** What comes next may fit again, so that the store goes on without what does not. */
  #write(itemCount: number, write: () => void): void {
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
    if (counts.size > 0) this.#write(0, () => this.#database.writeFlows(at, counts))
    this.#counts = new Map()
    this.#countsAt = this.#interval
  }

  #countsOf(minutes: number): FlowCounts {
    const sum: FlowCounts = new Map()
    for (const { counts } of this.#intervalsOf(minutes)) addCounts(sum, counts)
    return sum
  }

  /** The last minutes in steps that fit them, with what is being counted. */
  #intervalsOf(minutes: number): readonly { readonly at: number; readonly counts: FlowCounts }[] {
    const step = seriesStepOf(minutes)
    const last = Math.floor(this.#countsAt / step) * step
    const first = Math.floor((last - minutes * 60_000) / step + 1) * step
    const intervals = [...this.#database.readFlows(step, first, last)]
    const current: FlowCounts = new Map()
    if (intervals.at(-1)?.at === last) addCounts(current, intervals.pop()!.counts)
    addCounts(current, this.#counts)
    for (const { traceId, spans } of this.#gathering.pieces) countSpans(current, spans, traceId)
    return [...intervals, { at: last, counts: current }]
  }
}
