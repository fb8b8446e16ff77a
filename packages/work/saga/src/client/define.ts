/**
 * Defines sagas in TypeScript as a chain of steps. Each step sees the input and earlier results.
 */
import { isFromContext, type AppContext, type FromContext } from '@settee/boot/internal'
import {
  attemptOptionNames,
  checkEventData,
  checkName,
  checkStepDefaults,
  describeDataType,
  findDefinitionProblem,
  readStepOptions,
} from '@settee/durable/internal'
import type { AttemptOptions, SagaEvent, Step, StepDefaults } from '@settee/durable/internal'
import type { AttributeValues } from '@settee/durable/internal/client'
import { badOption, classifyByPolicy, maxErrorLength } from '@settee/durable/internal/core'
import { checkOptionNames, describeError, numberOption, type Stored } from '@settee/kit/internal'
import type { Action, Flow, Graph, State, Task } from '../core/graph.ts'
import { readsOf } from './reads.ts'

/** A saga definition, created by {@link defineSaga} or from Seata's state language. */
export interface Saga<Input = never, Results = unknown> {
  readonly graph: Graph
  readonly usesOf: (ctx: AppContext) => unknown
  /** Exists only for type inference, and is never set. */
  readonly types?: (input: Input) => Results
}

/** Options of {@link defineSaga}. */
export interface SagaOptions {
  /**
   * Increase it when you add, remove or move steps. A saga always finishes in the version in which
   * it started. Default 1.
   */
  readonly version?: number | string
  /**
   * The time limit of the saga, counted from its first step. When the limit is exceeded, the saga
   * is compensated, unless a pivot step may have taken effect. Default: no limit.
   */
  readonly timeoutMs?: number
  /** The retry policy of all steps, such as `{ retryForMs: 3_600_000 }`. It needs no new version. */
  readonly stepDefaults?: StepDefaults
}

/** One attempt of a saga's step or compensation. */
export interface SagaStep<Uses = undefined> extends Step<Uses> {
  /**
   * Adds, changes or, with undefined, removes attributes of the saga, and resolves when they are
   * durable. They stay if the attempt fails.
   */
  readonly setAttributes: (changes: AttributeValues) => Promise<void>
}

/** Options of {@link Steps.step}. To set attributes, give {@link SagaStep} as `Attempt`. */
export interface StepOptions<Seen, Uses, Result, Attempt = Step<Uses>> extends AttemptOptions {
  /**
   * Does the work. Its result is stored (up to about 60 kB), and later steps get a copy; see
   * {@link Stored}.
   */
  readonly run: (seen: Seen, step: Attempt) => Result
  /**
   * Undoes the step, and is retried until it succeeds. It is also called if the step's outcome is
   * unknown. In that case, `result` is undefined.
   */
  readonly compensate?: (
    seen: Seen & { readonly result: Stored<Result> | undefined },
    step: Attempt,
  ) => unknown
  /**
   * Required for a step without `compensate`. A `pivot` step may fail, but once it has taken
   * effect, the saga can no longer be compensated and can only go forward. A `retriable` step
   * always succeeds eventually. A `query` step changes nothing.
   */
  readonly kind?: 'compensable' | 'pivot' | 'retriable' | 'query'
  /** Lets the checker verify that no credit comes before its debit. */
  readonly money?: 'debit' | 'credit'
}

type Seen<Input, Results> = { readonly input: Input } & Results
type With<Results, Name extends string, Value> = Results & { readonly [Key in Name]: Value }
type AllOf<List> = List extends readonly [infer First, ...infer Rest]
  ? First & AllOf<Rest>
  : unknown

const sagaOptionNames = { version: 1, timeoutMs: 1, stepDefaults: 1 }
const stepOptionNames = { run: 1, compensate: 1, kind: 1, money: 1, ...attemptOptionNames }
/** Ten years. */
const longDurationRange = { min: 1, max: 3653 * 86_400_000, unit: 'ms' }

/**
 * Defines a saga: a series of local transactions that either all complete or are compensated, even
 * if processes crash. `orchestrate` runs it in an application, and `sagas(ctx).start` starts one.
 *
 * ```ts
 * export const deliver = defineSaga<Order>('deliver')
 *   .step('parcel', { run: ({ input }) => pack(input), compensate: ({ input }) => unpack(input) })
 *   .waitFor('courier', pickedUp, { timeoutMs: 3 * dayMs })
 *   .step('mail', { kind: 'retriable', run: ({ parcel, courier }) => notify(parcel, courier) })
 * ```
 *
 * @param name 1 to 100 letters, digits or `_ . -`, unique among all applications.
 * @throws SETTEE_SAGA_BAD_OPTION, as do all methods of the result.
 */
export function defineSaga<Input = void>(
  name: string,
  options: SagaOptions = {},
): Steps<Input, unknown, undefined> {
  checkOptionNames('defineSaga()', options, sagaOptionNames, badOption)
  checkStepDefaults(options.stepDefaults, badOption)
  const version = String(options.version ?? 1)
  const problem = findDefinitionProblem('a saga', name, version)
  if (problem !== undefined) throw badOption(problem)
  const timeoutMs = numberOption('timeoutMs', options.timeoutMs, 0, longDurationRange, badOption)
  const variablesOf = (input: unknown) => ({ input })
  // prettier-ignore
  const graph: Graph = {
    name, version, timeoutMs, recover: 'compensate', compensatesFailures: true, inputs: ['input'], variablesOf, start: '', states: [],
  }
  return new Steps(graph, () => undefined, options.stepDefaults)
}

/** The immutable builder of a saga. Each method returns a new builder. */
export class Steps<Input, Results, Uses> implements Saga<Input, Results> {
  readonly graph: Graph
  readonly usesOf: (ctx: AppContext) => Uses
  declare readonly types?: (input: Input) => Results
  readonly #defaults: StepDefaults | undefined

  constructor(graph: Graph, usesOf: (ctx: AppContext) => Uses, defaults?: StepDefaults) {
    this.graph = graph
    this.usesOf = usesOf
    this.#defaults = defaults
  }

  /**
   * Creates `step.uses`, such as clients and pools, in the application that orchestrates the saga:
   * `using(fromContext((ctx) => …))`. Call it before the first step.
   */
  using<Made>(factory: FromContext<Made>): Steps<Input, Results, Made> {
    if (!isFromContext(factory)) throw badOption('using() needs fromContext((ctx) => …)')
    if (this.graph.states.length > 0)
      throw badOption('using() must be called before the first step')
    return new Steps(this.graph, factory.create, this.#defaults)
  }

  /** Adds a step. Later steps see its result under its name. */
  step<Name extends string, Result>(
    name: Name,
    options: StepOptions<Seen<Input, Results>, Uses, Result, SagaStep<Uses>>,
  ): Steps<Input, With<Results, Name, Stored<Result>>, Uses> {
    const task = buildTask(name, options as unknown as AnyStep, this.#defaults)
    return this.#add({ ...task, reads: readsOf(task.run, namesOf(this.graph)), writes: [name] })
  }

  /**
   * Pauses the saga for a number of ms or until a date, without occupying a worker. If `length` is
   * a function, it is called only once.
   */
  sleep(
    name: string,
    length: number | ((seen: Seen<Input, Results>) => number | Date),
  ): Steps<Input, Results, Uses> {
    if (typeof length !== 'function')
      numberOption(`the length of sleep "${name}"`, length ?? NaN, 0, longDurationRange, badOption)
    const until = (seen: unknown, now: number): number => {
      const lengthOrDate = typeof length === 'function' ? length(seen as never) : length
      const at = Math.ceil(
        typeof lengthOrDate === 'number' ? now + lengthOrDate : Number(lengthOrDate ?? NaN),
      )
      if (at <= now + longDurationRange.max) return at
      throw badOption(
        `a sleep needs a number of ms or a Date within ten years, not ${String(lengthOrDate)}`,
      )
    }
    const reads = readsOf(length, namesOf(this.graph))
    return this.#add({ type: 'sleep', name, next: '', until, reads })
  }

  /**
   * Waits until `sagas(ctx).signal` delivers the event. An event that arrived before the wait began
   * also counts. After `timeoutMs` (default: no limit) the wait fails, or, with `isOptional`, the
   * saga continues with undefined as the event's value.
   */
  waitFor<Name extends string, Value, const Optional extends boolean = false>(
    name: Name,
    event: SagaEvent<Value>,
    options: { readonly timeoutMs?: number; readonly isOptional?: Optional } = {},
  ): Steps<Input, With<Results, Name, Value | (Optional extends true ? undefined : never)>, Uses> {
    checkOptionNames('waitFor()', options, { timeoutMs: true, isOptional: true }, badOption)
    if (typeof event?.name !== 'string')
      throw badOption("waitFor() needs an event; write waitFor('courier', sagaEvent('pickedUp'))")
    const timeoutMs = numberOption('timeoutMs', options.timeoutMs, 0, longDurationRange, badOption)
    const { schema } = event
    return this.#add({
      type: 'wait',
      name,
      next: '',
      event: event.name,
      writes: [name],
      timeoutMs,
      isOptional: options.isOptional === true,
      ...(event.mayBeUnused === true && { mayBeUnused: true }),
      ...(schema && {
        hasSchema: true,
        dataType: describeDataType(schema),
        check: (data: unknown, isJson: boolean) => checkEventData(schema, data, isJson),
      }),
    })
  }

  /**
   * Runs branches concurrently and continues with the results of all of them: `parallel('both',
   * (one) => one.step(…), (one) => one.step(…))`.
   */
  parallel<Each extends readonly unknown[]>(
    name: string,
    ...branches: {
      [I in keyof Each]: (steps: Steps<Input, Results, Uses>) => Steps<Input, Each[I], Uses>
    }
  ): Steps<Input, Results & AllOf<Each>, Uses> {
    const flows = branches.map((branch): Flow => {
      const graph = branch(
        new Steps({ ...this.graph, start: '', states: [] }, this.usesOf, this.#defaults),
      )?.graph
      if (!graph?.start)
        throw badOption(`a branch of "${name}" has no steps; return the result of step()`)
      return { start: graph.start, states: graph.states }
    })
    return this.#add({ type: 'parallel', name, next: '', flows, concurrency: flows.length })
  }

  #add<After>(state: State): Steps<Input, After, Uses> {
    const { name } = state
    checkName('a step', name)
    const previousStates = this.graph.states.map((one) => ({ ...one, next: one.next || name }))
    const flow = {
      start: this.graph.start || name,
      states: [...previousStates, { ...state, position: positionOfCaller() }],
    }
    const duplicateName = ['input', 'result', ...namesOf(flow)].find(
      (one, i, all) => all.indexOf(one) < i,
    )
    if (duplicateName !== undefined)
      throw badOption(
        `the name "${duplicateName}" is already used in saga "${this.graph.name}"; rename the step`,
      )
    return new Steps({ ...this.graph, ...flow }, this.usesOf, this.#defaults)
  }
}

type AnyStep = StepOptions<object, never, unknown, SagaStep<never>>

function buildTask(name: string, options: AnyStep, defaults: StepDefaults | undefined): Task {
  checkOptionNames(`step "${name}"`, options, stepOptionNames, badOption)
  const { run, compensate, money, kind = 'compensable' } = options
  const hasValidKind =
    compensate === undefined
      ? ['pivot', 'retriable', 'query'].includes(kind)
      : kind === 'compensable' && typeof compensate === 'function'
  if (typeof run !== 'function' || !hasValidKind) {
    throw badOption(
      `step "${name}" needs run, and either compensate or a kind: 'pivot', 'retriable' or 'query'`,
    )
  }
  if (![undefined, 'debit', 'credit'].includes(money))
    throw badOption(`money must be "debit" or "credit", not "${money}"`)
  const { timeoutMs, policyWith, ifUnrecorded } = readStepOptions(options)
  const judge: Action['judge'] = (outcome, _, earlier, context) =>
    'result' in outcome
      ? { status: 'succeeded', writes: { [name]: outcome.result } }
      : (context?.classifyFailure ?? classifyByPolicy)(
          outcome.error,
          earlier,
          policyWith(defaults, context?.stepDefaults),
          context?.now,
        )
  const undo: Action = {
    ...(ifUnrecorded && { ifUnrecorded }),
    name: `compensate ${name}`,
    timeoutMs,
    run: (seen, step) => compensate!({ ...seen, result: seen[name] }, step),
    judge: (outcome) =>
      'result' in outcome
        ? { status: 'succeeded' }
        : { status: 'unknown', error: describeError(outcome.error, maxErrorLength) },
  }
  return {
    type: 'task',
    name,
    next: '',
    kind,
    timeoutMs,
    run,
    judge,
    findPolicy: (inherited) => policyWith(defaults, inherited),
    ...(money && { money }),
    ...(compensate && { undo }),
  }
}

function namesOf({ states }: Flow): string[] {
  return states.flatMap((state) => [
    state.name,
    ...('flows' in state ? state.flows.flatMap(namesOf) : []),
  ])
}

/** Returns the source position of the code that called a method of {@link Steps}. */
function positionOfCaller(): string {
  const site = process.getBuiltinModule('node:util').getCallSites(4)[3]
  return site === undefined ? '' : `${site.scriptName}:${site.lineNumber}:${site.columnNumber}`
}
