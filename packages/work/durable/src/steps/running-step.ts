/**
 * One attempt of a step or compensation: the `Step` object that its function and barriers receive.
 */
import { decodeResult, encodeResult } from '@settee/bolt/internal'
import { currentContext, currentWork, handlerInfo, runWithContext } from '@settee/kit/internal'
import { tolerateRefusal, type HandlerInfo, type Tracer } from '@settee/kit/internal'
import {
  interceptBarrier,
  BarrierCallTracker,
  interceptTransaction,
  resultCodec,
  type BarrierInterceptor,
  type ResultCodec,
  type TransactionInterceptor,
} from '@settee/scheduler/internal/durable'
import { isRefusedThroughout, mayHaveSent, transactionMethod } from '../core/call-record.ts'
import { withOrigin } from '../core/error-origin.ts'
import type { CallResult, StepEnding } from '../core/step-ending.ts'
import { isLastByPolicy, withAskedPause } from '../core/step-failure.ts'
import { decideUnrecorded } from '../core/unrecorded.ts'
import type { Step } from '../definition/step.ts'
import { badOption, stepError } from '../errors.ts'
import { readAttributeChanges, type AttributeValues } from '../protocol/attributes.ts'
import type { StepAttempt } from './step-attempt.ts'
import { StepEffects } from './step-effects.ts'
import { StepTransactions } from './step-transactions.ts'
import { judgeEffect, judgeStart, type Verdict } from './unsent-calls.ts'

const codec: ResultCodec = { encode: encodeResult, decode: decodeResult }
const noEffects = new StepEffects(() => {})

export class RunningStep implements Step<unknown> {
  readonly id: string
  readonly uses: unknown
  readonly attempt: number
  readonly idempotencyKey: string
  readonly undoes: string | undefined
  readonly fencingToken: number
  readonly dueMs: number
  /** When the step has been silent for too long, by the monotonic clock. */
  silentAtMs: number | undefined
  readonly returnsBarrierResult: boolean
  /** The calls of `setAttributes`. The runner awaits them before it records the outcome. */
  attributeWrites: Promise<void>[] | undefined
  readonly #options: StepAttempt
  #transactions: StepTransactions | undefined
  /** Set when the attempt has ended. */
  #ending: StepEnding | undefined
  #controller: AbortController | undefined
  #barrierCalls: BarrierCallTracker | undefined
  #effects: StepEffects | undefined
  #committedNames: readonly string[] | undefined
  #hasReadCommitted = false
  #hasReported = false
  /** The outcome of a compensation that has stopped for an operator, even if it catches the error. */
  #stop: StepEnding | undefined
  readonly [interceptBarrier]: BarrierInterceptor = (source, _, pass, name) => {
    const run = () => pass(undefined, () => this.#onUnrecorded())
    return (this.#barrierCalls ??= new BarrierCallTracker()).pass(
      `step "${this.#options.key}"`,
      source,
      run,
      name,
    )
  }
  readonly [resultCodec]: ResultCodec = codec
  readonly [interceptTransaction]: TransactionInterceptor = async (options, run) => {
    if (this.#transactions === undefined) {
      this.#transactions = new StepTransactions(this.#options, [])
      if (this.#ending !== undefined) this.#transactions.end(this.#ending)
    }
    const transactions = this.#transactions
    if (this.#ending !== undefined) return await transactions.run(options, run)
    const end = this.#effectLog.beginCall(transactionMethod, true)
    try {
      return await transactions.run(options, run)
    } catch (error) {
      end(transactions.isInDoubt ? 'lost' : 'unsent', error)
      throw error
    }
  }

  constructor(options: StepAttempt) {
    const { id, attempt, run } = options
    this.id = id
    this.uses = options.uses
    this.attempt = attempt
    this.idempotencyKey = options.idempotencyKey
    this.undoes = options.undoes
    this.fencingToken = run.start.token
    this.dueMs = options.clock.monotonic() + options.timeoutMs
    this.returnsBarrierResult = options.returnsBarrierResult === true && this.undoes === undefined
    this.#committedNames = this.undoes === undefined ? undefined : []
    this.#options = options
  }

  /** Settles the global transactions that earlier attempts have left open, if there are notes. */
  prepare(): Promise<void> | undefined {
    const notes = this.#options.notes.list()
    if (notes.length === 0) return undefined
    const transactions = (this.#transactions = new StepTransactions(this.#options, notes))
    return transactions.prepare().then(() => {
      // The attempt may have timed out meanwhile, and the step may have been compensated since.
      this.#controller?.signal.throwIfAborted()
      if (this.undoes !== undefined) this.#committedNames = transactions.committedNames
    })
  }

  /** Whether the function is to be called. It throws if an operator must decide that. */
  isNeeded(): boolean {
    return this.undoes === undefined || this.#obey(judgeStart(this.#options.readUndoneStep(false)))
  }

  get isLastAttempt(): boolean {
    const { earlier, findPolicy, mustSucceed, channel } = this.#options
    const policy = findPolicy()
    return policy !== undefined && !mustSucceed() && isLastByPolicy(earlier, policy, channel.now)
  }

  get committedTransactions(): readonly string[] | undefined {
    this.#hasReadCommitted = true
    return this.#committedNames
  }

  get #effectLog(): StepEffects {
    return (this.#effects ??= new StepEffects((method) => this.#checkEffect(method)))
  }

  get [handlerInfo](): HandlerInfo {
    const { run, earlier, findPolicy } = this.#options
    return {
      kind: 'step',
      createdAtMs: run.start.scheduledAt,
      mayRepeat: this.#ending?.status !== 'succeeded',
      isOnlyAttemptOf: (method) =>
        findPolicy()?.maxAttempts === 1 &&
        this.attempt === earlier.length + 1 &&
        !mayHaveSent(method, earlier),
      isResumable: this.#hasReported || this.progress !== undefined,
      log: this.#effectLog,
    }
  }

  // V8 allocates a function that is assigned to a property, unlike a field, in the old generation.
  // From there it would keep the whole attempt alive until a full garbage collection.
  readonly log: Step['log'] = (message, fields) => {
    const { id, key, attempt, run } = this.#options
    run.writeLog('info', message, { id, step: key, attempt, ...fields })
  }

  logFailure({ status }: StepEnding, error: unknown): void {
    const { id, key, attempt, run } = this.#options
    run.writeLog(status === 'failed' ? 'info' : 'warn', error, { id, step: key, attempt })
  }

  get progress(): unknown {
    return this.#options.progress
  }

  /** A getter, so that it can be destructured and costs other steps nothing. */
  get report(): (value?: unknown) => void {
    const { onReport } = this.#options
    return (value) => {
      if (onReport === undefined) throw badOption('only the step of a workflow can report progress')
      this.#hasReported ||= value !== undefined
      onReport(this as never, value)
    }
  }

  get setAttributes(): (changes: AttributeValues) => Promise<void> {
    return (changes) => {
      const { owner, key } = this.#options
      if (owner === undefined)
        throw badOption("call flow.setAttributes() in the workflow's function")
      if (this.#ending !== undefined)
        throw stepError('SETTEE_SAGA_CONFLICT', `this attempt of step "${key}" has ended`)
      const write = owner.attributes.store(readAttributeChanges(changes, badOption))
      this.attributeWrites ??= []
      this.attributeWrites.push(write)
      return write
    }
  }

  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal
  }

  /** Call this when the attempt times out, is cancelled, or loses its run. */
  abort(reason: unknown): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }

  /** Ends the attempt, and corrects its outcome by what Settee has seen it do. */
  amend(ending: StepEnding, thrown?: unknown): StepEnding {
    this.#ending = this.#stop ?? this.#amendByEffects(ending)
    return this.#transactions?.end(this.#ending, thrown) ?? this.#ending
  }

  /** Like `amend`, and adds the cause and the stack of the error, and the calls of a step. */
  amendFailure(ending: StepEnding, thrown: unknown): StepEnding {
    const { earlier } = this.#options
    const amended = withAskedPause(this.amend(ending, thrown), thrown, earlier)
    if (amended.status !== 'unknown' || this.undoes !== undefined)
      return withOrigin(amended, thrown, earlier)
    const hasOtherWork = this.#barrierCalls !== undefined
    const calls = (this.#effects ?? noEffects).describe(thrown, hasOtherWork)
    return withOrigin({ ...amended, calls }, thrown, earlier)
  }

  #amendByEffects(given: StepEnding): StepEnding {
    if (given.status === 'succeeded') return given
    const { isRefusal, ...ending } = given
    const effects = this.#effects ?? noEffects
    const isRefused =
      ending.status === 'failed' ||
      (isRefusal && isRefusedThroughout(this.#options.earlier, (name) => effects.isRejected(name)))
    // A refusal does not take back what the attempt has already committed or sent.
    if (isRefused && !effects.mayHaveEffect && this.#barrierCalls?.mayHaveCommitted !== true)
      return { ...ending, status: 'failed' }
    return { ...ending, status: 'unknown', ...(this.#barrierCalls && { hasPassed: true }) }
  }

  /** A step that has failed may be compensated, so what it has left running must send nothing. */
  #checkEffect(method: string | undefined): void {
    const { key } = this.#options
    if (this.#ending !== undefined) {
      const message = `nothing was sent, because attempt ${this.attempt} of step "${key}" has ended`
      throw tolerateRefusal(stepError('SETTEE_SAGA_CONFLICT', message))
    }
    if (method === undefined || this.undoes === undefined) return
    const committedCount = this.#hasReadCommitted ? undefined : this.#committedNames?.length
    this.#obey(judgeEffect(this.#options.readUndoneStep(false), method, committedCount))
  }

  #obey(verdict: Verdict): boolean {
    if (typeof verdict === 'string') return verdict === 'run'
    this.#stop = verdict
    throw stepError('SETTEE_SAGA_UNDECIDED', verdict.error!)
  }

  #onUnrecorded(): 'run' | 'skip' {
    const { readUndoneStep, release, describeUnrecorded } = this.#options
    const step = readUndoneStep(this.#committedNames?.length !== 0)
    const decision = decideUnrecorded(step, release)
    if (decision !== 'ask') return decision
    const error = describeUnrecorded()
    this.#stop = { status: 'unknown', error, isHopeless: true, isUnrecorded: true }
    throw stepError('SETTEE_SAGA_UNRECORDED', error)
  }
}

/**
 * Calls the function of a step or compensation in its span and context. Never rejects. The runner
 * classifies the outcome, and then passes the result through `step.amend`.
 */
export async function runAttempt(
  step: RunningStep,
  tracer: Tracer,
  { spanName, limitName }: Pick<StepAttempt, 'spanName' | 'limitName'>,
  run: () => unknown,
): Promise<CallResult> {
  const context = currentContext()
  const span = tracer.open('internal', spanName, context.span)
  if (limitName !== undefined) span?.set('limit.name', limitName)
  try {
    const stepContext = { ...context, ...(span && { span }), [currentWork]: step }
    const preparing = step.prepare()
    if (preparing !== undefined) await preparing
    const result = step.isNeeded() ? await runWithContext(stepContext, run) : undefined
    span?.end()
    return { result }
  } catch (error) {
    span?.end(error)
    return { error }
  }
}
