/**
 * One attempt of a step or compensation: the `Step` object that its function and barriers receive.
 */
import { currentContext, currentWork, runWithContext, type Tracer } from '@settee/kit/internal'
import {
  interceptBarrier,
  BarrierCallTracker,
  interceptTransaction,
  resultCodec,
  type BarrierInterceptor,
  type ResultCodec,
  type TransactionInterceptor,
} from '@settee/scheduler/internal/durable'
import { withOrigin } from '../core/error-origin.ts'
import type { CallResult, StepEnding } from '../core/step-ending.ts'
import { withAskedPause } from '../core/step-failure.ts'
import type { Step } from '../definition/step.ts'
import { badOption, stepError } from '../errors.ts'
import { readAttributeChanges, type AttributeValues } from '../protocol/attributes.ts'
import type { StepAttempt } from './step-attempt.ts'
import { StepTransactions } from './step-transactions.ts'
import { decodeResult, encodeResult } from './stored-result.ts'

const codec: ResultCodec = { encode: encodeResult, decode: decodeResult }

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
  committedTransactions: readonly string[] | undefined
  /** The calls of `setAttributes`. The runner awaits them before it records the outcome. */
  attributeWrites: Promise<void>[] | undefined
  readonly #options: StepAttempt
  #transactions: StepTransactions | undefined
  /** Set when the attempt has ended. */
  #ending: StepEnding | undefined
  #controller: AbortController | undefined
  #barrierCalls: BarrierCallTracker | undefined
  /** Set if a barrier has stopped this compensation for an operator. */
  #unrecordedMessage: string | undefined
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
  readonly [interceptTransaction]: TransactionInterceptor = (options, run) => {
    if (this.#transactions === undefined) {
      this.#transactions = new StepTransactions(this.#options, [])
      if (this.#ending !== undefined) this.#transactions.end(this.#ending)
    }
    return this.#transactions.run(options, run)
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
    this.committedTransactions = this.undoes === undefined ? undefined : []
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
      if (this.undoes !== undefined) this.committedTransactions = transactions.committedNames
    })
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

  /** Ends the attempt, and corrects its outcome by what its barriers and transactions have done. */
  amend(ending: StepEnding, thrown?: unknown): StepEnding {
    this.#ending = this.#amendByBarriers(ending)
    return this.#transactions?.end(this.#ending, thrown) ?? this.#ending
  }

  /** Like `amend`, and adds the cause and the stack of the error. */
  amendFailure(ending: StepEnding, thrown: unknown): StepEnding {
    const { earlier } = this.#options
    return withOrigin(withAskedPause(this.amend(ending, thrown), thrown, earlier), thrown, earlier)
  }

  #amendByBarriers(ending: StepEnding): StepEnding {
    // This applies even if the function caught the barrier's error.
    const error = this.#unrecordedMessage
    if (error !== undefined)
      return { status: 'unknown', error, isHopeless: true, isUnrecorded: true }
    if (this.#barrierCalls === undefined) return ending
    // If one barrier call was refused but another barrier call has committed, the step had a
    // partial effect and must be compensated.
    const isPartial = ending.status === 'failed' && this.#barrierCalls.isPartial
    return isPartial || ending.status === 'unknown'
      ? { ...ending, status: 'unknown', hasPassed: true }
      : ending
  }

  #onUnrecorded(): 'run' | 'skip' {
    const { decideUnrecorded, describeUnrecorded } = this.#options
    const decision = decideUnrecorded(this.committedTransactions?.length !== 0)
    if (decision !== 'ask') return decision
    this.#unrecordedMessage = describeUnrecorded()
    throw stepError('SETTEE_SAGA_UNRECORDED', this.#unrecordedMessage)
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
    const result = await runWithContext(stepContext, run)
    span?.end()
    return { result }
  } catch (error) {
    span?.end(error)
    return { error }
  }
}
