/**
 * Keeps a worker within its limits, although each partition assigns runs without knowing of the
 * others. A run that exceeds a limit waits here briefly, and is then given back.
 */
import { maxDrainMs, mayRunTogether, type Isolation } from '@settee/kit/internal'
import { adjustCount } from '../../core/lanes.ts'
import { defaultPolicy, type Definition } from '../../core/options.ts'
import {
  anyHandler,
  batchLength,
  longRunMs,
  maxConcurrency,
  type Offer,
  type Profile,
  type Start,
} from '../../protocol/worker-api.ts'

export interface Slot {
  /** Undefined for a run that the worker got in another way, until its partition has named it. */
  handler: string | undefined
  readonly isolation: Isolation
  /** When it began to wait or to run, in monotonic ms. */
  readonly sinceMs: number
}

interface WaitingRun extends Slot {
  readonly start: Start
}

interface HandlerLimits {
  readonly concurrency: number
  /** The wait counts towards the run's timeout. */
  readonly maxWaitMs: number
  readonly takesBatches: boolean
}

const maxWaitMs = 5000
/** How long a running suspect keeps others away; see core/suspects.ts. */
const isolationMs = { none: 0, apart: 5000, alone: maxDrainMs }

export class WorkerSlots {
  /** By token. An eager start has a negative key until it has a token. */
  readonly running = new Map<number, Slot>()
  /** By token, oldest first. */
  readonly waiting = new Map<number, WaitingRun>()
  #concurrency = 0
  #deciders: readonly string[] = []
  #limits = new Map<string, HandlerLimits>()

  setProfile({ concurrency, handlers, deciders = [] }: Profile): void {
    this.#deciders = deciders
    this.#concurrency = concurrency
    this.#limits = new Map(handlers.map((one) => [one.name, readLimits(one)]))
  }

  /** Whether a new run could start at once. */
  hasRoom(handler: string, nowMs: number): boolean {
    if (this.waiting.size > 0 || !this.#isCompatible('none', nowMs)) return false
    return this.#fits(handler, this.#countRunning())
  }

  /** Removes the waiting runs that start now, and the tokens of those that are to be given back. */
  take(nowMs: number): { readonly starts: Start[]; readonly returned: number[] } {
    const [starts, returned]: [Start[], number[]] = [[], []]
    if (this.waiting.size === 0) return { starts, returned }
    const counts = this.#countRunning()
    const lone = this.waiting.values().find(({ isolation }) => isolation === 'alone')
    let length = 0
    for (const [token, run] of this.waiting) {
      const { start, isolation } = run
      const mayStart = lone === undefined ? this.#isCompatible(isolation, nowMs) : run === lone
      const size = lengthOf(start)
      if (length > 0 && length + size > batchLength) break
      if (start.isDecision || (mayStart && this.#needsDecision(run, counts, nowMs))) {
        starts.push({ ...start, isDecision: true })
        length += size
      } else if (mayStart && this.#fits(start.handler, counts) && this.#isDue(run, nowMs)) {
        this.running.set(token, { handler: start.handler, isolation, sinceMs: nowMs })
        adjustCount(counts, start.handler, 1)
        starts.push(start)
        length += size
      } else if ((lone !== undefined && run !== lone) || this.#hasWaitedTooLong(run, nowMs))
        returned.push(token)
      else continue
      this.waiting.delete(token)
    }
    return { starts, returned }
  }

  /** The run's partition does not see the long steps of the others, so the run goes on without a slot. */
  #needsDecision(run: WaitingRun, counts: ReadonlyMap<string, number>, nowMs: number): boolean {
    const { start, isolation, sinceMs } = run
    if (isolation !== 'none' || nowMs - sinceMs < longRunMs) return false
    return this.#deciders.includes(start.handler) && !this.#fits(start.handler, counts)
  }

  /** A run that may kill the worker waits until it is alone, so that it takes no other run along. */
  #isDue(run: WaitingRun, nowMs: number): boolean {
    if (run.isolation !== 'alone') return true
    const isAlone = this.running.size === 0 && this.waiting.size === 1
    return isAlone || nowMs - run.sinceMs >= this.#waitLimitOf(run, maxDrainMs)
  }

  #hasWaitedTooLong(run: WaitingRun, nowMs: number): boolean {
    const limitMs = this.#waitLimitOf(run, run.isolation === 'alone' ? maxDrainMs : maxWaitMs)
    return nowMs - run.sinceMs >= limitMs
  }

  #waitLimitOf({ start }: WaitingRun, limitMs: number): number {
    return Math.min(this.#limitsOf(start.handler)?.maxWaitMs ?? limitMs, limitMs)
  }

  #limitsOf(handler: string): HandlerLimits | undefined {
    return this.#limits.get(handler) ?? this.#limits.get(anyHandler)
  }

  #fits(handler: string, counts: ReadonlyMap<string, number>): boolean {
    const count = (counts.get(handler) ?? 0) + (counts.get('') ?? 0)
    const { concurrency = Infinity, takesBatches } = this.#limitsOf(handler) ?? {}
    if (count >= concurrency) return false
    if (takesBatches) return this.running.size < 2 * maxConcurrency
    let unbatchedCount = this.running.size
    for (const [name, one] of counts)
      if (this.#limits.get(name)?.takesBatches) unbatchedCount -= one
    return unbatchedCount < this.#concurrency
  }

  /** By handler. The runs of unknown handlers have an empty name, and count for every handler. */
  #countRunning(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const { handler = '' } of this.running.values()) adjustCount(counts, handler, 1)
    return counts
  }

  #isCompatible(isolation: Isolation, nowMs: number): boolean {
    for (const other of this.running.values()) {
      const isIsolated = nowMs < other.sinceMs + isolationMs[other.isolation]
      if (isIsolated && !mayRunTogether(isolation, other.isolation)) return false
    }
    return true
  }
}

function readLimits({ concurrency, options }: Offer): HandlerLimits {
  let declared: Definition = {}
  try {
    declared = { ...(JSON.parse(options) as Definition) }
  } catch {
    // The offer declares no job, or the scheduler refuses its declaration.
  }
  const maxWaitMs = (Number(declared.timeoutMs) || defaultPolicy.timeoutMs) / 4
  return { concurrency, maxWaitMs, takesBatches: declared.batch === true }
}

/** The approximate size of a start in a frame, in characters. */
function lengthOf({ payload, trace, key, sagaHistory, history, results }: Start): number {
  const { entries = [], signals = [] } = sagaHistory ?? history ?? {}
  let length = payload.length + trace.length + key.length + 100
  for (const text of [...entries, ...results]) length += text.length
  for (const { text } of signals) length += text.length
  return length
}
