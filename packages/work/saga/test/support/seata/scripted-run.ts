/** Runs a state machine on the pure engine, with services that answer from a script. */
import type { AppContext } from '@settee/boot'
import type { CallResult } from '@settee/durable/internal/core'
import { undoSuffix } from '@settee/durable/internal/text'
import { decide, type Decision } from '../../../src/core/engine.ts'
import type { Graph, Variables } from '../../../src/core/graph.ts'
import type { Call } from '../../../src/core/pass.ts'
import { isSucceededOrSkipped, SagaLog, type Signal } from '../../../src/core/saga-log.ts'
import { sagaError } from '../../../src/errors.ts'
import { stateMachine, type StateMachineOptions } from '../../../src/seata/state-machine.ts'

const errorOf = (fields: object) => Object.assign(new Error('no'), fields)
const errors: Record<string, Error> = {
  x: errorOf({ name: 'IllegalStateException' }),
  y: errorOf({ name: 'IllegalArgumentException' }),
  c: errorOf({ cause: errorOf({ code: 'ECONNREFUSED' }) }),
  t: errorOf({ code: 'ETIMEDOUT' }),
  R: sagaError('SETTEE_SAGA_REFUSED', 'no'),
  T: sagaError('SETTEE_SAGA_TIMEOUT', 'late'),
}

export function graphOf(machine: object, options: StateMachineOptions = {}): Graph {
  return stateMachine(machine, options).graph
}

export class ScriptedRun {
  readonly sagaLog = new SagaLog()
  readonly signals: Signal[] = []
  /** The name of the service, then its arguments. */
  readonly calls: unknown[][] = []
  readonly warnings: unknown[] = []
  decision!: Decision
  mostAtOnce = 0
  now = 0
  readonly #graph: Graph
  readonly #script: string
  readonly #input: Variables

  /**
   * @param script a letter for each call, and `.` from its end on: `.` gives `{ ok: true, n }` with
   *   the number of the call, `f` the same with false, `0` null; the others throw one of `errors`.
   */
  constructor(graph: Graph, script = '', input: Variables = {}) {
    this.#graph = graph
    this.#script = script
    this.#input = input
  }

  get names(): string {
    return this.calls.map(([name]) => String(name)).join(' ')
  }

  /** The final status, or the direction in which the saga will recover. */
  get status(): string {
    const last = this.sagaLog.entries.at(-1)!
    if (last.is === 'finish') return last.verdict
    const failed = [...this.sagaLog.slots].filter(
      ([, { ending }]) => ending && !isSucceededOrSkipped(ending),
    )
    const keys = [this.decision.problem?.key, ...failed.map(([key]) => key)]
    return keys.some((key) => key?.endsWith(undoSuffix)) ? 'compensate' : 'forward'
  }

  /**
   * Runs as far as one operation of Seata's engine does: through Retry pauses, up to a recovery.
   */
  run(order?: Omit<Signal, 'at'>): this {
    const { sagaLog, signals } = this
    if (order) signals.push({ ...order, at: this.now })
    else if (this.decision?.wakeAt < Infinity) this.now = this.decision.wakeAt
    const [running, waiting] = [new Set<string>(), [] as Call[]]
    for (let i = 0; i < 2000; i++) {
      this.decision = decide({
        graph: this.#graph,
        input: this.#input,
        sagaLog,
        signals,
        running,
        now: this.now,
      })
      this.mostAtOnce = Math.max(this.mostAtOnce, waiting.push(...this.decision.calls))
      const call = waiting.shift()
      const last = sagaLog.entries.at(-1)!
      if (call !== undefined) {
        const { key, action, variables } = call
        const ending = action.judge(this.#make(call), variables, sagaLog.slots.get(key)!.earlier)
        sagaLog.add({ is: 'end', key, ...ending, at: this.now })
        running.delete(key)
      } else if ('retryMs' in last) this.now = this.decision.wakeAt
      else return this
    }
    throw new Error('the state machine does not stop')
  }

  #make({ key, action, variables }: Call): CallResult {
    const call = (...values: unknown[]) => {
      const n = this.calls.push([action.name, ...values])
      const storedSignal = this.#script[n - 1] ?? '.'
      if (storedSignal in errors) throw errors[storedSignal]!
      return storedSignal === '0' ? null : { ok: storedSignal === '.', n }
    }
    const log: Pick<AppContext['log'], 'warn'> = {
      warn: (message) => void this.warnings.push(message),
    }
    const undoes = key.endsWith(undoSuffix) ? key.slice(0, -undoSuffix.length) : undefined
    const step = {
      id: 'order-1',
      idempotencyKey: key,
      undoes,
      uses: { services: { [action.name]: () => ({ call }) }, log },
    }
    try {
      return { result: action.run(variables, step as never) }
    } catch (error) {
      return { error }
    }
  }
}
