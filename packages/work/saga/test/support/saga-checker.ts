/**
 * Checks one saga against the real effects of its steps and its durable log, sharing no code with
 * the engine. It assumes that a step takes effect once and never after its compensation, through a
 * barrier or by its own means.
 */
import { decodeProblem } from '@settee/durable/internal/core'
import { isDeepStrictEqual } from 'node:util'
import { readValue } from '@settee/bolt/internal'
import type { Step } from '@settee/durable/internal'
import type { Problem, Report } from '@settee/durable/internal/core'
import type { Checkpoint, StoredSignal } from '@settee/scheduler/internal/durable'
import type { SeededWorld } from '@settee/sim/seeded-world'
import type { Variables } from '../../src/core/graph.ts'
import type { Entry, Signal } from '../../src/core/saga-log.ts'
import { messageCatalog } from '../../src/message-catalog.ts'
import type { RandomSaga, Leaf } from './random-saga.ts'
import type { StepError } from './step-errors.ts'

type End = Extract<Entry, { is: 'end' }>
type World = Pick<SeededWorld<never>, 'check' | 'count' | 'counts' | 'nowMs' | 'trace'>

/** The history of one key. */
class Course {
  /** The token of the attempt that saved each `begin`. */
  readonly tokens: number[] = []
  readonly called = new Set<number>()
  readonly results = new Map<number, { readonly value: unknown; readonly atMs: number }>()
  readonly errors = new Map<number, StepError>()
  /** How many attempts are known to have had no effect. */
  failedCount = 0
  uncounted = 0
  /** How many attempts followed an error that ends the attempts. */
  forcedCount = 0
  hasEndedAttempts = false
  hasHappened = false
  until = 0
  /** The last end, and the end that lets the saga continue. */
  end: End | undefined
  goodEnd: End | undefined
  /** The earliest virtual time at which the state can have ended. */
  earliestMs = 0
}

export class SagaChecker {
  readonly id: string
  readonly saga: RandomSaga
  verdict: string | undefined
  problem: Problem | undefined
  /** The key of the last entry. */
  key = ''
  entryCount = 0
  /** Called once, at the first call after which the saga may end. */
  onLastCall: (() => void) | undefined
  readonly #world: World
  readonly #slackMs: () => number
  readonly #bornMs: number
  readonly #courses = new Map<string, Course>()
  readonly #usedEvents = new Set<unknown>()
  /** Indexes of the events that an incident has named. */
  readonly #reported = new Set<number>()
  #signals: readonly Signal[] = []
  #turnedBy: 'person' | 'itself' | undefined

  /** @param slackMs the tolerance for times, because the scheduler's clock jumps. */
  constructor(world: World, saga: RandomSaga, id: string, slackMs: () => number) {
    this.#world = world
    this.saga = saga
    this.id = id
    this.#slackMs = slackMs
    this.#bornMs = world.nowMs
  }

  onSaved(
    history: Pick<Checkpoint, 'entries' | 'problemJson'> & { signals: readonly StoredSignal[] },
    token: number,
  ): void {
    this.#signals = history.signals.map(({ at, text }) => ({ ...(readValue(text) as Signal), at }))
    for (const text of history.entries.slice(this.entryCount)) {
      this.#world.trace.add(this.id, `${token} saves ${text}`)
      this.#read(readValue(text) as Entry, token)
    }
    this.entryCount = history.entries.length
    const stored = decodeProblem(history.problemJson || '{}') as Problem & { report?: Report }
    const isOnlyReport = stored.report !== undefined && stored.events === undefined
    this.problem = history.problemJson === '' || isOnlyReport ? undefined : stored
    if (stored.report !== undefined)
      this.#check(this.#hasFailedUnknown(), 'a reported failure is real')
    if (this.problem !== undefined)
      this.#check(this.#isTrue(this.problem), 'a reported problem is real')
  }

  /** Called when the scheduler has closed the firing. */
  onClosed(signals: readonly StoredSignal[]): void {
    this.#check(this.verdict !== undefined, 'a saga ends with a final status')
    const isSettled = ({ text }: StoredSignal, index: number): boolean => {
      const { event, value } = readValue(text) as Signal
      return event === undefined || this.#usedEvents.has(value) || this.#reported.has(index)
    }
    this.#check(signals.every(isSettled), 'an accepted event is used or reported')
  }

  /** Returns the key of the call. */
  onCalled(leaf: Leaf, seen: Variables, { undoes, attempt, fencingToken }: Step<unknown>): string {
    const key = undoes === undefined ? leaf.key : `${leaf.key}!undo`
    const { tokens, called } = this.#of(key)
    this.#world.trace.add(this.id, `${fencingToken} calls ${key}, ${leaf.kind}, attempt ${attempt}`)
    this.#check(
      tokens[attempt - 1] === fencingToken,
      'only the attempt that saved a begin calls the step',
    )
    this.#check(!called.has(attempt), 'each begin entry leads to at most one call')
    called.add(attempt)
    if (leaf === this.saga.leaves.at(undoes === undefined ? -1 : 0)) {
      this.onLastCall?.()
      this.onLastCall = undefined
    }
    const sees = (name: string, one: Leaf) =>
      isDeepStrictEqual(seen[name], this.#of(one.key).goodEnd?.writes?.[one.name])
    const isIntact = seen['input'] === this.id && leaf.before.every((one) => sees(one.name, one))
    this.#check(
      isIntact && (undoes === undefined || sees('result', leaf)),
      'results reach later steps unchanged',
    )
    if (undoes === undefined)
      this.#check(
        leaf.before.every((one) => this.#isDone(one)),
        'steps run in their defined order',
      )
    else {
      const later = this.saga.leaves.filter(({ before }) => before.includes(leaf))
      this.#check(
        !later.some((one) => this.#isInEffect(one)),
        'steps are compensated in reverse order',
      )
      this.#check(
        this.#turnedBy !== undefined && this.#of(leaf.key).tokens.length > 0,
        'no compensation without a cause',
      )
    }
    return key
  }

  onEffect(key: string): void {
    this.#world.trace.add(this.id, `${key} takes effect`)
    if (this.#of(`${key}!undo`).hasHappened)
      return this.#world.count('steps after their compensation')
    this.#of(key).hasHappened = true
    this.#judge()
  }

  onThrown(key: string, attempt: number, thrown: StepError): void {
    this.#of(key).errors.set(attempt, thrown)
  }

  /** Returns a different result for each attempt. */
  resultOf(key: string, attempt: number): unknown {
    const value = { key, amount: BigInt(attempt) }
    this.#of(key).results.set(attempt, { value: { ...value }, atMs: this.#world.nowMs })
    return value
  }

  #read(entry: Entry, token: number): void {
    this.#check(
      this.verdict === undefined || entry.is === 'heard',
      'no step runs after the saga has ended',
    )
    if (entry.is === 'heard' && entry.refusal !== undefined) this.#onRefused(entry.index)
    if (entry.is === 'heard' && this.#signals[entry.index]!.order === 'cancel')
      this.#onCancelProcessed(entry.refusal === undefined)
    if ('key' in entry) {
      this.key = entry.key
      this.#check(this.#of(entry.key).goodEnd === undefined, 'a successful step is not repeated')
    }
    if (entry.is === 'begin') {
      this.#onBegin(entry.key, token)
      this.#check(
        entry.key.endsWith('!undo') === (this.#turnedBy !== undefined),
        'a saga never runs forward and compensates concurrently',
      )
    } else if (entry.is === 'enter') this.#of(entry.key).until = entry.until ?? 0
    else if (entry.is === 'end') this.#onEnd(entry)
    else if (entry.is === 'turn') this.#onTurn(entry.why)
    else if (entry.is === 'finish') this.#world.count(`sagas ${(this.verdict = entry.verdict)}`)
    this.#judge()
  }

  #onBegin(key: string, token: number): void {
    const course = this.#of(key)
    course.tokens.push(token)
    if (!course.hasEndedAttempts) return
    course.hasEndedAttempts = false
    const requests = this.#signals.filter((one) => one.order === 'forward' && one.key === key)
    this.#check(
      ++course.forcedCount <= requests.length,
      'only an operator retries a step after a refusal or an error that is not retryable',
    )
  }

  #onStepFailed({ key, maxAttempts }: Leaf, { status, error, retryMs, isUncounted }: End): void {
    const course = this.#of(key)
    const attempt = course.tokens.length
    const thrown = course.errors.get(attempt)
    // The attempt may have timed out before it threw.
    const meaning =
      thrown !== undefined && thrown.error.message === error ? thrown.meaning : 'temporary'
    const hadNoEffect = meaning === 'refusal' && course.failedCount === attempt - 1
    this.#check(
      status === (hadNoEffect ? 'failed' : 'unknown'),
      'the outcome of an error is unknown, unless every attempt was refused',
    )
    // A clean shutdown uses no attempt.
    if (isUncounted) course.uncounted++
    const hasAttemptsLeft = isUncounted === true || attempt - course.uncounted < maxAttempts
    this.#check(
      (retryMs !== undefined) === (meaning === 'temporary' && hasAttemptsLeft),
      'a step uses its remaining attempts only after a temporary error',
    )
    if (hadNoEffect) course.failedCount++
    course.hasEndedAttempts = meaning !== 'temporary'
    this.#world.count(`errors of the kind ${meaning}`)
  }

  #onCancelProcessed(isAccepted: boolean): void {
    const hasReachedPivot = this.saga.leaves.some(
      ({ key, kind }) => ['pivot', 'retriable'].includes(kind) && this.#of(key).tokens.length > 0,
    )
    this.#check(
      isAccepted ? this.#turnedBy !== undefined : hasReachedPivot || this.verdict !== undefined,
      'a cancellation starts the compensation, unless a pivot has begun or the saga has ended',
    )
    this.#world.count(isAccepted ? 'cancellations accepted' : 'cancellations refused')
  }

  #onRefused(index: number): void {
    const { event, value } = this.#signals[index]!
    if (event === undefined) return
    const isRequested = this.#signals.some(({ key }, i) => i > index && key === '!events')
    this.#check(isRequested, 'only an operator dismisses an event')
    this.#usedEvents.add(value)
    this.#world.count('events dismissed')
  }

  #onTurn(why: string): void {
    const { leaves, timeoutMs } = this.saga
    const cause = Object.entries({
      person:
        why === messageCatalog.format('saga.compensationRequested') &&
        this.#signals.some(({ order }) => order === 'compensate'),
      cancellation:
        why === messageCatalog.format('saga.cancelled', { reason: 'withdrawn' }) &&
        this.#signals.some(({ order }) => order === 'cancel'),
      timeout:
        why === messageCatalog.format('saga.timedOut', { ms: timeoutMs }) &&
        this.#hasCome(this.#bornMs + timeoutMs),
      failure: leaves.some(
        ({ key }) =>
          why ===
          messageCatalog.format('saga.stepFailed', {
            key,
            error: String(this.#of(key).end?.error),
          }),
      ),
    }).find(([, holds]) => holds)?.[0]
    this.#check(cause !== undefined, 'no compensation without a cause')
    this.#world.count(`turns by ${cause}`)
    this.#turnedBy = cause === 'person' ? cause : 'itself'
  }

  #onEnd(end: End): void {
    const { key, status, writes } = end
    const course = this.#of(key)
    const leaf = this.saga.leaves.find((one) => one.key === key)
    course.end = end
    if (end.error === undefined) course.goodEnd = end
    this.#world.count(`ends ${status}`)
    if (status === 'skipped')
      return this.#check(
        this.#signals.some((one) => one.order === 'skip' && one.key === key),
        'only an operator skips a step',
      )
    if (leaf === undefined) return
    if (leaf.kind === 'sleep' || leaf.kind === 'wait')
      return this.#onRested(leaf, writes?.[leaf.name])
    if (status !== 'succeeded') return this.#onStepFailed(leaf, end)
    const result = course.results.get(course.tokens.length)
    this.#check(
      isDeepStrictEqual(writes, { [leaf.name]: result?.value }),
      'results reach later steps unchanged',
    )
    course.earliestMs = result?.atMs ?? 0
  }

  #onRested(leaf: Leaf, value: unknown): void {
    const course = this.#of(leaf.key)
    const unused = this.#signals.filter(
      (one) => one.event === leaf.event && !this.#usedEvents.has(one.value),
    )
    const until = course.until || Infinity
    if (value !== undefined) {
      this.#check(
        unused.find(({ at }) => at <= until)?.value === value,
        'events are consumed once and in order',
      )
      this.#usedEvents.add(value)
      // The event's value starts with the time at which it was sent.
      course.earliestMs = parseFloat(value as string)
      return this.#world.count('events used')
    }
    course.earliestMs =
      leaf.ms + Math.max(this.#bornMs, ...leaf.before.map(({ key }) => this.#of(key).earliestMs))
    this.#check(leaf.ms > 0 && this.#hasCome(course.earliestMs), 'no sleep or wait ends early')
    this.#check(!unused.some(({ at }) => at + this.#slackMs() < until), 'no event is lost')
    this.#world.count(`${leaf.kind}s to their end`)
  }

  /** Called after each change, because a step may take effect after the saga has ended. */
  #judge(): void {
    const { leaves } = this.saga
    for (const { key, kind } of leaves) {
      if (this.#turnedBy === undefined || (kind !== 'pivot' && kind !== 'retriable')) continue
      const { hasHappened, goodEnd } = this.#of(key)
      // An operator may misjudge an unknown outcome, but never a known outcome.
      this.#check(
        this.#turnedBy === 'person' ? goodEnd === undefined : !hasHappened,
        'no compensation after a pivot has taken effect',
      )
    }
    if (this.verdict === undefined) return
    const isWhole =
      this.verdict === 'succeeded'
        ? this.#turnedBy === undefined && leaves.every((one) => this.#isDone(one))
        : this.#turnedBy !== undefined && !leaves.some((one) => this.#isInEffect(one))
    this.#check(isWhole, 'all steps take effect or all are compensated')
  }

  #isDone({ key, kind }: Leaf): boolean {
    const { hasHappened, goodEnd } = this.#of(key)
    return (
      goodEnd !== undefined &&
      (hasHappened || goodEnd.status === 'skipped' || kind === 'sleep' || kind === 'wait')
    )
  }

  /** Whether the step has changed something that was not undone. */
  #isInEffect({ key, kind }: Leaf): boolean {
    const undo = this.#of(`${key}!undo`)
    return (
      kind !== 'query' &&
      this.#of(key).hasHappened &&
      !undo.hasHappened &&
      undo.end?.status !== 'skipped'
    )
  }

  #hasFailedUnknown(): boolean {
    if (this.verdict === undefined || this.verdict === 'succeeded') return false
    const begun = this.saga.leaves
      .map(({ key }) => this.#of(key))
      .filter(({ tokens }) => tokens.length > 0)
    return begun.some(({ end }) => end === undefined || end.status === 'unknown')
  }

  #isTrue({ key, message, events }: Problem): boolean {
    if (events !== undefined) {
      for (const index of events) this.#reported.add(index)
      this.#world.count('events reported')
      return events.every((index) => !this.#usedEvents.has(this.#signals[index]!.value))
    }
    const { code, values } = messageCatalog.identify(message) ?? {}
    if (code === 'saga.stepsChanged') {
      this.#world.count('renamed steps reported')
      return this.#world.counts['releases with renamed steps'] !== undefined
    }
    const { end, goodEnd, tokens } = this.#of(key)
    this.#world.count('problems reported')
    this.#world.trace.add(this.id, message)
    if (message.endsWith(messageCatalog.format('saga.unrecorded')))
      this.#world.count('missing records reported')
    if (code === 'saga.noCompensation') {
      const leaf = this.saga.leaves.find((one) => `${one.key}!undo` === key)
      return (
        leaf !== undefined &&
        leaf.kind !== 'compensable' &&
        this.#of(leaf.key).end?.status === 'unknown'
      )
    }
    const reportedCount = Number(values?.['attempts'] ?? tokens.length)
    // The next attempt may have begun.
    return (
      goodEnd === undefined &&
      message.endsWith(`: ${end?.error}`) &&
      [0, 1].includes(tokens.length - reportedCount)
    )
  }

  #hasCome(atMs: number): boolean {
    return this.#world.nowMs + this.#slackMs() >= atMs
  }

  #of(key: string): Course {
    if (!this.#courses.has(key)) this.#courses.set(key, new Course())
    return this.#courses.get(key)!
  }

  #check(holds: boolean, invariant: string): void {
    this.#world.check(holds, invariant, this.id)
  }
}
