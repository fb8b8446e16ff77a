/**
 * The services that steps and compensations call. They fail at random, and check each call. They
 * would apply an effect once for each idempotency key, so a key must mean exactly one effect.
 */
import { refuse } from '@settee/kit'
import { defineErrors, sleep, type Clock } from '@settee/kit'
import type { World } from '../../../scheduler/test/support/simulation.ts'
import { isUndo, nextNumber, type Call, type Run } from './facts.ts'
import type { CallSite } from './interpreter.ts'
import type { Recorder } from './recorder.ts'

const declaredError = defineErrors({
  DECLINED: { retryable: false, summary: 'The card was declined.' },
})

export class Services {
  /** Called when a call ends. */
  onEnd: ((run: Run) => void) | undefined
  readonly #world: World
  readonly #recorder: Recorder
  readonly #serverClock: Clock
  /** By the idempotency key of the step, also for its compensation. */
  readonly #calls = new Map<string, Call[]>()

  constructor(world: World, recorder: Recorder, serverClock: Clock) {
    this.#world = world
    this.#recorder = recorder
    this.#serverClock = serverClock
  }

  /** @param clock that of the calling process. */
  async call(site: CallSite, clock: Clock): Promise<string> {
    const world = this.#world
    const { chance } = world
    const call = this.#record(site)
    const ending = this.#drawEnding(call)
    call.text = `${ending}-${nextNumber(world, 'calls')}`
    world.trace.add(
      site.execution.run.instance.label,
      `token ${site.step.fencingToken} calls ${site.path} as "${site.step.idempotencyKey}", attempt ${site.step.attempt}: ${call.text}`,
    )
    // A refusal has no effect, even if the caller never learns of it.
    if (ending === 'refusal') call.ending = ending
    if (world.strikes('endless handlers', 0.05)) await new Promise(() => {})
    await sleep(chance.between(1, world.strikes('slow handlers', 0.2) ? 4000 : 300), clock)
    Object.assign(call, { ending, endMs: world.nowMs })
    world.count(`${isUndo(call) ? 'compensations' : 'steps'} that end with: ${ending}`)
    this.onEnd?.(site.execution.run)
    if (ending === 'result') return call.text
    if (ending === 'refusal') throw refuse(call.text)
    throw ending === 'final' ? declaredError('DECLINED', call.text) : new Error(call.text)
  }

  /** Also for a call that was made before a backup. */
  adopt(run: Run, call: Call): void {
    const key = call.step.undoes ?? call.step.idempotencyKey
    this.#calls.set(key, [...(this.#calls.get(key) ?? []), call])
    run.calls.push(call)
  }

  #drawEnding(call: Call): Call['ending'] {
    const world = this.#world
    if (world.strikes('throwing handlers', 0.25))
      return world.chance.pick(['temporary', 'temporary', 'temporary', 'final', 'refusal'] as const)
    const mayRefuse = !world.isCalm && !isUndo(call)
    return mayRefuse && world.chance.happens(0.05) ? 'refusal' : 'result'
  }

  #record(site: CallSite): Call {
    const { step, execution } = site
    const { run } = execution
    const epoch = run.rewinds.filter(({ token }) => token <= step.fencingToken).length
    const times = { startMs: this.#world.nowMs, at: this.#serverClock.now(), endMs: Infinity }
    const call: Call = { ...site, ...times, epoch, ending: 'none', text: '' }
    const key = step.undoes ?? step.idempotencyKey
    const earlier = this.#calls.get(key) ?? []
    const check = (holds: boolean, invariant: string) =>
      this.#world.check(holds, invariant, run.instance.label)
    check(!execution.isMisfit, 'code that does not fit the history runs nothing')
    check(step.idempotencyKey !== step.undoes, 'an idempotency key means one effect')
    check(!isLeftBehind(call), 'what the function has left behind begins no attempt')
    for (const other of earlier) this.#compare(call, other, check)
    if (isUndo(call) && call.given !== undefined)
      check(!this.#isBusy(run, call), 'compensation waits for the running steps')
    this.adopt(run, call)
    return call
  }

  /** A process that was declared dead can still make the one attempt that it has stored. */
  #compare(call: Call, other: Call, check: (holds: boolean, invariant: string) => void): void {
    const { fencingToken, attempt } = call.step
    const isSameEpoch = call.epoch === other.epoch
    const isSameStep =
      isSameRun(call.execution.run, other.execution.run) &&
      (!isSameEpoch || call.path === other.path)
    check(isSameStep, 'an idempotency key means one effect')
    if (isUndo(other) && !isUndo(call))
      check(fencingToken < other.step.fencingToken, 'no step runs after its compensation')
    if (!isSameEpoch || isUndo(other) !== isUndo(call)) return
    if (isUndo(call) && call.execution.run.isUndoneAgain) return
    check(attempt !== other.step.attempt, 'an attempt is stored before it is made')
    const storedToken = this.#recorder.storedResults.get(other.text) ?? Infinity
    check(fencingToken < storedToken, 'no recorded step runs again')
  }

  #isBusy({ calls }: Run, { step: { fencingToken } }: Call): boolean {
    return calls.some(
      ({ step, endMs }) =>
        step.fencingToken === fencingToken && endMs === Infinity && !step.signal.aborted,
    )
  }
}

function isLeftBehind(call: Call): boolean {
  const { execution, statement, path, step } = call
  if (isUndo(call) || statement.role === 'pivot' || execution.run.isRetried) return false
  const hasReturned = execution.lines.some(({ is }) => is === 'return' || is === 'continue')
  return execution.lostPaths.has(path) || (hasReturned && step.attempt > 1)
}

function isSameRun(one: Run, other: Run): boolean {
  return one.originOf('') === other.originOf('')
}
