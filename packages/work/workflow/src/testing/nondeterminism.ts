/** Reports the workflows of a test that use the clock, random numbers or timers outside a step. */
import type { AppContext } from '@settee/boot/internal'
import { testHook } from '../client/function-hook.ts'
import type { InternalWorkflow } from '../client/workflow-types.ts'
import { badOption, workflowError } from '../errors.ts'
import { callWatched, exempt, stopInterception, type CallListener } from './interception.ts'
import type { Callable } from './patches.ts'

export type NondeterminismMode = 'warn' | 'fail' | 'ignore'

const code = 'SETTEE_WORKFLOW_NONDETERMINISTIC'
const openChecks = new Set<NondeterminismCheck>()
/** A place gets one warning in a process, however many tests reach it. */
const warnedPlaces = new Set<string>()

/** The check of one test. Create it before the test's applications start. */
export class NondeterminismCheck {
  readonly #mode: NondeterminismMode
  /** All contexts of an application have the same `identity` object. */
  readonly #identities = new WeakSet<object>()
  readonly #failuresByPlace = new Map<string, string>()

  /** @throws SETTEE_WORKFLOW_BAD_OPTION */
  constructor(mode: NondeterminismMode) {
    if (!['warn', 'fail', 'ignore'].includes(mode))
      throw badOption(`nondeterminism must be "warn", "fail" or "ignore", not "${mode}"`)
    this.#mode = mode
    if (mode === 'ignore') return
    openChecks.add(this)
    testHook.wrap = NondeterminismCheck.#wrap
  }

  static #wrap(this: void, ctx: AppContext, workflow: InternalWorkflow): InternalWorkflow {
    const run: InternalWorkflow['run'] = (flow, input) => {
      const check = openChecks.values().find((one) => one.#identities.has(ctx.identity))
      if (check === undefined) return workflow.run(flow, input)
      exemptMethods(flow)
      return callWatched(check.#createListener(workflow.name), () => workflow.run(flow, input))
    }
    // The engine recognises new code by the text of the function.
    run.toString = () => String(workflow.run)
    return { ...workflow, run }
  }

  watch(ctx: AppContext): void {
    this.#identities.add(ctx.identity)
  }

  /** @throws SETTEE_WORKFLOW_NONDETERMINISTIC in the mode `fail`, at the first call. */
  end(): void {
    if (!openChecks.delete(this)) return
    if (openChecks.size === 0) {
      delete testHook.wrap
      stopInterception()
    }
    if (this.#failuresByPlace.size > 0)
      throw workflowError(code, [...this.#failuresByPlace.values()].join('\n'))
  }

  #createListener(name: string): CallListener {
    return (call, place, replacement) => {
      const message = `workflow "${name}" calls ${call} outside a step, at ${place}, so a replay can differ; use ${replacement}`
      if (this.#mode === 'fail') this.#failuresByPlace.set(place, message)
      if (warnedPlaces.has(place)) return
      warnedPlaces.add(place)
      process.emitWarning(message, { type: 'SetteeWarning', code })
    }
  }
}

/** These run a part of the function. The others may call a logger or a tracer. */
const watchedMethods = new Set(['cleanUp', 'within', 'first', 'handle'])

function exemptMethods(flow: object): void {
  for (const [key, method] of Object.entries(flow))
    if (typeof method === 'function' && !watchedMethods.has(key))
      Reflect.set(flow, key, exempt(method as Callable))
}
