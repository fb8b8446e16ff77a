/**
 * One generation of a workflow in a worker's memory: its history, its function and its decider. It
 * does no I/O, and can outlive the attempt that has loaded it.
 */
import { retryPolicy, type Problem, type Release, type Report } from '@settee/durable/internal/core'
import { Unsaved } from '@settee/durable/internal/runner'
import type { LogFields, Random } from '@settee/kit/internal'
import type { StoredSignal } from '@settee/scheduler/internal/durable'
import type { Effect, RunApi } from '@settee/scheduler/internal/histories'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import type { Host } from '../core/agenda.ts'
import { findOverdueProblem } from '../core/deadline.ts'
import { Decider } from '../core/decider.ts'
import { historyFormat, readEntry, writeRecord } from '../core/entries.ts'
import type { Entry, EntryData, Feature, Signal } from '../core/entries.ts'
import { History } from '../core/history.ts'
import type { LimitUse } from '../core/limited-steps.ts'
import type { Limits } from '../core/limits.ts'
import type { Match } from '../core/mailbox.ts'
import { runMarkOf, tagPrefixOf, type Operation } from '../core/operation.ts'
import { findInvalidEvents, summarize } from '../core/reports.ts'
import { buildAnswer } from '../core/request-entries.ts'
import type { BranchEnding } from '../core/scope-tree.ts'
import type { Steps } from '../core/steps.ts'
import type { Summary } from '../core/summary.ts'
import { badOption } from '../errors.ts'
import { decodeValue, encodeValue, readSignal } from '../values.ts'
import { storeAttributes, usesAttributes, type AttributeSink } from './attributes.ts'
import { completeContinuation } from './continuation.ts'
import { beginOf, effectOfBegin, effectOfCancel } from './effects.ts'
import { closeWithError, judgeEnding } from './endings.ts'
import { combineFindings, Findings, type Finding } from './findings.ts'
import { needsPreparation, prepareStarts } from './prepare-starts.ts'
import { describeInterruption } from './interruptions.ts'
import { Replay } from './replay.ts'
import { RequestDispatch } from './request-dispatch.ts'
import type { Identity, Request, StepCode } from './request.ts'
import type { MistakeListener } from './sources.ts'
import { StepKeys } from './step-keys.ts'
import { isReplayDue, reportLatentHold } from './test-checks.ts'
import { ChildEntries, effectOfUndo, inheritSignals, listInheritedEntries } from './undo-run.ts'
import { unpackHistory, type ChildHistory } from './undo-run.ts'
import { validateEvent, validateInput } from './validation.ts'

export interface InstanceOptions {
  readonly workflow: InternalWorkflow
  readonly random: Random
  readonly limits: Limits
  readonly replaysEveryStep: boolean
  /** Only a test has it. */
  readonly onMistake?: MistakeListener | undefined
  /** The hash of the release. */
  readonly code: number
  /** Absent where nothing is stored. */
  readonly runs?: Pick<RunApi, 'prepareRun'> | undefined
}

/** The attempt that is advancing an instance. */
export interface Driver extends AttributeSink {
  wasStuckAt?(entryCount: number): boolean
  continueAfter?(entryTime: number): void
  readonly entryTime: number
  readonly confirmedAt: number
  readonly trace: string
  log(level: 'info' | 'warn', message: unknown, fields?: LogFields): void
}

/** A step or compensation whose `attempt` entry has been added. */
export interface Call {
  readonly key: string
  readonly operation: Operation
  readonly code: StepCode
  /** The idempotency key of the step, also in its compensation. */
  readonly stepKey: string
}

/** The code may still await an outcome, so a workflow that is running reports it only after this. */
const unreadDelayMs = 3_600_000
/** A workflow with more operations to inspect at each wake reports only at its end. */
const maxInspectedOutcomes = 1000

export class Instance implements Host {
  identity: Identity
  tagPrefix: string
  readonly history = new History()
  readonly signals: Signal[]
  readonly running = new Set<string>()
  readonly unsaved = new Unsaved()
  readonly retryPolicy = retryPolicy
  readonly describeInterruption = describeInterruption
  driver!: Driver
  release: Release | undefined
  calls: Call[] = []
  signalsLength = 0
  readonly #options: InstanceOptions
  readonly #payload: string
  /** Set in an undo run. */
  readonly #child: ChildHistory | undefined
  readonly #entries = new ChildEntries()
  #keys: StepKeys
  /** The waits that the mailbox has dropped, and the steps that are paused. */
  readonly #dormant = new Set<Operation>()
  #replay!: Replay
  #decider!: Decider
  /** Why the function's end does not close the workflow. */
  #obstacle: Problem | undefined
  #checkedLength = 0
  /** What the code had not read when it last had to wait, oldest first. */
  #unread: readonly Finding[] = []

  constructor(options: InstanceOptions, identity: Identity, payload: string) {
    this.#options = options
    this.#child = unpackHistory(payload)
    this.identity = this.#child?.identity ?? identity
    this.signals = inheritSignals(this.#child)
    this.tagPrefix = tagPrefixOf(this.identity)
    this.#payload = this.#child?.payload ?? payload
    this.#keys = new StepKeys(this.identity)
    this.#restart()
  }

  /** Returns a copy of what the workflow's function has received. */
  readInput(): unknown {
    return (decodeValue(this.history.start!.value ?? this.#payload) as unknown[])[0]
  }

  get payloadLength(): number {
    return this.#payload.length
  }

  get savedCount(): number {
    return this.unsaved.savedCount
  }

  get isBlocked(): boolean {
    return this.#replay.execution.ending !== undefined && this.history.close === undefined
  }

  /** A problem that a deployment may solve. The function is then run again from its start. */
  get fault(): Problem | undefined {
    return this.#replay.mismatch ?? (this.isBlocked ? this.#obstacle : undefined)
  }

  get problem(): Problem | undefined {
    const problem = this.fault ?? this.#decider.problem ?? findInvalidEvents(this.#decider)
    const stall = this.#decider.stalledRequest
    if (stall !== undefined && stall.at <= this.driver.confirmedAt) return problem ?? stall.problem
    return (
      problem ??
      findOverdueProblem(this.history) ??
      (this.#reportAt <= this.driver.confirmedAt ? combineFindings(this.#unread) : undefined)
    )
  }

  get wakeAt(): number {
    if (this.#replay.mismatch !== undefined) return Infinity
    const reportAt = this.#reportAt > this.driver.confirmedAt ? this.#reportAt : Infinity
    const stallAt = this.#decider.stalledRequest?.at ?? 0
    return Math.min(
      this.#decider.wakeAt,
      reportAt,
      stallAt > this.driver.confirmedAt ? stallAt : Infinity,
    )
  }

  /** Whether there is more to do at once, after a save or in another process. */
  get hasWork(): boolean {
    return this.#decider.needsSave || this.#decider.steps.hasReady
  }

  get steps(): Steps {
    return this.#decider.steps
  }

  get isMismatched(): boolean {
    return this.#replay.mismatch !== undefined
  }

  get needsSave(): boolean {
    return this.#decider.needsSave
  }

  /** Undefined if the code does not fit the history, because it could not say what it waits for. */
  summarize(): Summary | undefined {
    const { execution, mismatch } = this.#replay
    if (mismatch !== undefined) return undefined
    const awaited = execution.awaitedKeys().flatMap((key) => {
      const operation = this.history.operations.get(key)
      return operation === undefined ? [] : [operation]
    })
    return summarize(this, this.#decider, awaited, execution.customStatus)
  }

  addSignals(signals: readonly StoredSignal[]): void {
    for (const signal of signals) this.addSignal(readSignal(signal))
  }

  addSignal(signal: Signal): void {
    this.signals.push(signal)
    this.signalsLength += signal.length
  }

  /**
   * Adds entries that were read from the control plane, and replays them. Their signals must be
   * known. Returns false if the code does not fit them.
   * @throws SETTEE_FORMAT_NEWER.
   */
  async load(texts: readonly string[]): Promise<boolean> {
    const { rewindCount } = this.history
    for (const text of texts) {
      const entry = readEntry(text)
      if (entry.is === 'run') this.#adoptMark(runMarkOf(entry))
      this.#read(entry, text)
      this.unsaved.addSaved(text)
    }
    // The function must not go on from a part of these entries.
    const inherits = this.#child !== undefined && !this.history.isRevoked
    const inherited = inherits ? listInheritedEntries(this.#child, this.driver.entryTime) : []
    for (const entry of inherited.slice(this.history.entryCount))
      this.unsaved.push(this.#read(entry, writeRecord(entry)))
    this.driver.continueAfter?.(this.history.lastEntryAt)
    if (texts.length === 0 && !inherits) return true
    if (this.history.rewindCount > rewindCount) this.#restart()
    else this.#decider = new Decider(this)
    if (this.#needsCode && this.history.start !== undefined) await this.#runCode(true)
    return this.#replay.mismatch === undefined
  }

  onSaved(): void {
    this.#decider.onSaved()
  }

  /** Decides and runs the function until the workflow has to wait. Fills `calls`. */
  async advance(mayCall: boolean): Promise<void> {
    const { history } = this
    const { replaysEveryStep, onMistake } = this.#options
    const wasOpen = history.finish === undefined
    if (history.start === undefined) await this.#start()
    for (;;) {
      if (this.#replay.isBehind && this.#needsCode) await this.#runCode(false)
      if (this.#replay.mismatch !== undefined) return
      if (this.isBlocked) this.#record([])
      const decision = this.#decider.decide(this.driver.confirmedAt)
      if (decision instanceof Promise) await decision
      else if (typeof decision === 'object') await this.#consume(decision)
      else if (decision) continue
      else if (replaysEveryStep && isReplayDue(this, this.#checkedLength)) await this.#replayAgain()
      else break
    }
    if (onMistake && wasOpen && history.finish)
      reportLatentHold(this, this.identity.name, onMistake)
    if (mayCall) this.#decider.steps.startReady(this.#options.limits.maxRunningSteps)
    if (this.running.size === 0 || this.#unread.length > 0) this.#unread = this.listUnread()
  }

  /** Takes over `data` unless it is already an entry, because copying objects of so many shapes is slow. */
  add(data: EntryData): void {
    const timed: EntryData & { at?: number } = 'at' in data ? { ...data } : data
    timed.at = this.driver.entryTime
    const entry = timed as Entry
    const text = writeRecord(entry)
    this.#apply(entry, text)
    this.unsaved.push(text, this.#effectOf(entry))
  }

  useFeature(name: Feature): void {
    if (!this.history.features.includes(name)) this.add({ is: 'feature', name })
  }

  /** For an entry that was stored before it was applied, when nothing else was unsaved. */
  addSaved(entry: Entry, text: string): void {
    this.#apply(entry, text)
    this.unsaved.addSaved(text)
  }

  call(operation: Operation, key: string): void {
    const isUndo = key !== operation.key
    const code = this.#findCode(operation, key)
    const recordsCode = !isUndo && operation.begin.hasCompensation === true
    if (this.#keys.needsEntry(key)) this.add({ is: 'headerKeys' })
    const failsIfInterrupted = !isUndo && code!.ifInterrupted === 'fail'
    if (failsIfInterrupted) this.useFeature('interruptions')
    this.add({
      is: 'attempt',
      key,
      ...(failsIfInterrupted && { failsIfInterrupted }),
      ...(recordsCode && { code: this.#options.code }),
    })
    this.running.add(key)
    this.calls.push({ key, operation, code: code!, stepKey: this.#keys.keyOf(operation) })
  }

  findLimit(operation: Operation, key: string): LimitUse | undefined {
    return this.#findCode(operation, key)?.limit
  }

  isDormant(operation: Operation): boolean {
    const node = this.#replay.execution.open.get(operation.key)?.promise.node
    if (node?.findAttention(this.history.close !== undefined) !== 'lost') return false
    this.#dormant.add(operation)
    return true
  }

  get metCondition(): string | undefined {
    return this.#replay.execution.metCondition
  }

  listEndedBranches(key: string): readonly BranchEnding[] {
    return this.#replay.execution.scopes?.listEnded(key) ?? []
  }

  takeChangedScopes(): readonly string[] {
    return this.#replay.execution.scopes?.takeChanged() ?? []
  }

  listUnread(): Finding[] {
    const { execution } = this.#replay
    const count = execution.unread.candidateCount + execution.open.size
    if (this.history.close !== undefined || count > maxInspectedOutcomes) return []
    const findings = new Findings(this.history, this.signals, execution).listUnread()
    return findings.toSorted((one, other) => one.since - other.since)
  }

  buildReport(): Report | undefined {
    return new Findings(this.history, this.signals, this.#replay.execution).buildReport()
  }

  createRequestPort(): RequestDispatch {
    return new RequestDispatch(this, this.#replay.execution, this.#options.limits)
  }

  hasCompensation({ key }: Operation): boolean {
    return this.#replay.execution.compensable.has(key)
  }

  findKeep({ key }: Operation): boolean | undefined {
    return this.#replay.execution.finality?.keeps.get(key)
  }

  isSettled(operation: Operation): boolean {
    return this.#replay.execution.finality?.isSettled(this.history, operation) === true
  }

  /** For a child that has finished. Returns undefined if its history is too long. */
  packHistory(): string | undefined {
    const { identity, signals, signalsLength } = this
    return this.#entries.pack({ identity, payload: this.#payload, signals }, signalsLength)
  }

  encode(value: unknown): string | undefined {
    return encodeValue(value, 'the result of a step')
  }

  get #reportAt(): number {
    return (this.#unread[0]?.since ?? Infinity) + unreadDelayMs
  }

  /** A workflow that has finished, or whose input was invalid, does not run its function. */
  get #needsCode(): boolean {
    const { finish, close, operations, discarded } = this.history
    return finish === undefined && (close === undefined || operations.size + discarded.size > 0)
  }

  get #isBugLogged(): boolean {
    return (
      this.#obstacle !== undefined || this.driver.wasStuckAt?.(this.history.entryCount) === true
    )
  }

  #findCode(operation: Operation, key: string): StepCode | undefined {
    const { open, compensable } = this.#replay.execution
    return key === operation.key ? open.get(key)?.draft.step : compensable.get(operation.key)
  }

  #read(entry: Entry, text: string): string {
    this.history.add(entry)
    this.#keys.onEntry(entry)
    this.#entries.add(entry, text)
    return text
  }

  #apply(entry: Entry, text: string): void {
    this.#read(entry, text)
    if (entry.is === 'outcome') this.running.delete(entry.key)
    if (entry.is === 'rewind') this.#restart()
    else this.#decider.onEntry(entry)
  }

  #effectOf(entry: Entry): Effect | undefined {
    const { history, identity } = this
    if (entry.is === 'cancelChild')
      return effectOfCancel(history.find(entry.key)!, history, identity)
    if (entry.is === 'attempt' && history.find(entry.key)!.begin.kind === 'child')
      return effectOfUndo(history.find(entry.key)!, this, this.driver.trace)
    if (entry.is !== 'begin' || entry.target === undefined) return undefined
    const message = this.#replay.execution.open.get(entry.key)!.draft.message!
    const sender = { history, identity, trace: this.driver.trace }
    return effectOfBegin(history.find(entry.key)!, message, sender)
  }

  #adoptMark(runMark: string | undefined): void {
    if (runMark === undefined) return
    this.identity = { ...this.identity, runMark }
    this.tagPrefix = tagPrefixOf(this.identity)
    this.#keys = new StepKeys(this.identity)
    this.#restart()
  }

  #restart(replay = this.#createReplay()): void {
    this.#replay = replay
    this.#decider = new Decider(this)
    this.#dormant.clear()
    this.#replay.execution.onAwait = this.#onAwait
  }

  // A function that is assigned to a property is allocated in V8's old generation, and would keep
  // the instance alive until a full garbage collection.
  readonly #onAwait = (key: string): void => {
    const operation = this.history.operations.get(key)
    if (operation !== undefined && this.#dormant.delete(operation)) this.#decider.resume(operation)
  }

  #createReplay(): Replay {
    const { history, signals, identity } = this
    const log = (message: unknown, fields?: LogFields) => this.driver.log('info', message, fields)
    const warn = (error: unknown) => this.driver.log('warn', error)
    const payload = this.#payload
    return new Replay({ ...this.#options, history, signals, identity, payload, log, warn })
  }

  async #start(): Promise<void> {
    const { workflow, random } = this.#options
    const { problem, ...facts } = await validateInput(
      workflow,
      this.#payload,
      this.identity.generation,
    )
    const seed = random.u32().toString(36) + random.u32().toString(36)
    this.add({ is: 'start', format: historyFormat, seed, keyForm: 2, ...facts })
    if (problem !== undefined)
      this.add(closeWithError(badOption(`the input is invalid: ${problem}`)))
  }

  async #runCode(isSilent: boolean): Promise<void> {
    const requests = await this.#replay.catchUp(isSilent)
    const { execution, mismatch } = this.#replay
    if (mismatch !== undefined || this.history.close !== undefined) return
    if (usesAttributes(execution, requests)) await storeAttributes(this.driver, execution, requests)
    const { ending } = execution
    const { workflow, runs } = this.#options
    if (ending?.how === 'continued')
      execution.ending = await completeContinuation(ending, workflow, this.history, this.#payload)
    if (runs !== undefined && requests.some(needsPreparation)) {
      const problem = await prepareStarts(runs, requests, this)
      if (problem !== undefined) execution.ending = { how: 'postponed', problem }
    }
    this.#record(requests)
  }

  /** Records what the function has done in its last turn, unless that turn ends in an incident. */
  #record(requests: readonly Request[]): void {
    const { history, identity } = this
    const { execution } = this.#replay
    const { ending } = execution
    const isForced = history.cancellation?.isForced === true
    const verdict = isForced
      ? ({ is: 'close', how: 'cancelled' } as const)
      : ending && judgeEnding(ending, history)
    if (ending?.how === 'bug' && !this.#isBugLogged) this.driver.log('warn', ending.error)
    if (verdict !== undefined && !('is' in verdict)) {
      this.#obstacle = verdict
      return
    }
    for (const name of execution.newPatches.splice(0)) this.add({ is: 'patch', name })
    if (execution.handlers !== undefined && !isForced)
      for (const answer of execution.handlers.answers.splice(0))
        this.add(buildAnswer(this.signals, answer))
    for (const request of requests) {
      if (request.draft.feature !== undefined) this.useFeature(request.draft.feature)
      const begin = beginOf(request, history, identity, this.driver.entryTime)
      this.add(request === requests.at(-1) ? begin : { ...begin, hasNext: true })
    }
    if (verdict !== undefined) this.add(verdict)
    this.#replay.skipToEnd()
  }

  /** Ends a wait with an event, unless the event's schema refuses the data. */
  async #consume({ wait: { key }, index }: Match): Promise<void> {
    const signal = this.signals[index]!
    const { wait } = this.#replay.execution.open.get(key)!.draft
    const { value, problem: refusal } = await validateEvent(wait!, signal)
    if (refusal === undefined)
      return this.add({ is: 'end', key, status: 'succeeded', signal: index, value })
    this.driver.log('warn', refusal)
    if (signal.by === undefined) this.#decider.mailbox.invalid.set(index, refusal)
    else this.add({ is: 'processed', signal: index, refusal })
  }

  /**
   * Goes on with a second run of the function, as after a restart, so that a test misses what a step
   * has assigned. Fails the workflow if that run differs.
   */
  async #replayAgain(): Promise<void> {
    this.#checkedLength = this.history.script.length
    const replay = this.#createReplay()
    const difference = await replay.findDifference(this.#replay)
    if (difference === undefined) return this.#restart(replay)
    const error = badOption(
      `workflow "${this.identity.name}" is not deterministic: ${difference}; read outside state in a step, and use a step's result instead of a variable that it assigns`,
    )
    this.driver.log('warn', error)
    this.add(closeWithError(error))
  }
}
