/**
 * Tests the engine one decision at a time. Each decision replays the saga log, as after a restart.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { refuse } from '@settee/kit'
import { sagaEvent } from '@settee/durable/internal'
import { classifyFailure } from '@settee/durable/internal/core'
import { defineSaga, type Saga } from '../client/define.ts'
import { messageCatalog } from '../message-catalog.ts'
import { decide, shapeOf, type Decision } from './engine.ts'
import type { Graph, State } from './graph.ts'
import type { Call } from './pass.ts'
import { SagaLog, operatorActions, type Signal } from './saga-log.ts'

const run = (): void => {}
const undoable = { run, compensate: run, maxAttempts: 1 }
const twice = { ...undoable, maxAttempts: 2, backoff: { minMs: 50, jitter: 0 } }
const [pivot, retriable] = [
  { run, kind: 'pivot', maxAttempts: 1 },
  { run, kind: 'retriable' },
] as const
const paid = sagaEvent<number>('paid')
const [no, doubt] = [refuse('no'), new Error('doubt')]
const held = defineSaga('it').step('hold', undoable)
const hurried = defineSaga('it', { timeoutMs: 500 }).step('hold', undoable)
const unused = (event: string) =>
  messageCatalog.format('saga.unusedEvents', { names: `"${event}"` })
const failedAt = (key: string, error: string) =>
  messageCatalog.format('saga.stepFailed', { key, error })
const notRetried = (key: string, error: string) =>
  messageCatalog.format('saga.stepNotRetried', { key, error })

class Scenario {
  sagaLog = new SagaLog()
  decision!: Decision
  now = 100
  readonly signals: Signal[] = []
  readonly calls = new Map<string, Call>()
  readonly #graph: Graph

  constructor({ graph }: Pick<Saga, 'graph'>) {
    this.#graph = graph
    this.at(this.now)
  }

  at(now: number, confirmedAt = now): this {
    const sagaLog = (this.sagaLog = new SagaLog(this.sagaLog.entries))
    const running = new Set(this.calls.keys())
    this.now = now
    this.decision = decide({
      graph: this.#graph,
      input: 1,
      sagaLog,
      signals: this.signals,
      running,
      now,
      confirmedAt,
    })
    for (const call of this.decision.calls) this.calls.set(call.key, call)
    return this
  }

  end(key: string, result: unknown = key): this {
    const { action, variables } = this.calls.get(key) ?? assert.fail(`${key} does not run`)
    const ending = action.judge(
      result instanceof Error ? { error: result } : { result },
      variables,
      this.sagaLog.slots.get(key)!.earlier,
      { classifyFailure, now: this.now, stepDefaults: undefined },
    )
    this.calls.delete(key)
    this.sagaLog.add({ is: 'end', key, ...ending, at: this.now })
    return this.at(this.now)
  }

  kill(untilAt = this.now): this {
    this.calls.clear()
    return this.at(untilAt)
  }

  receive(signal: Partial<Signal>): this {
    this.signals.push({ at: this.now, ...signal })
    return this.at(this.now)
  }

  order(order: NonNullable<Signal['order']>, key: string, refusal?: string): this {
    this.receive({ order, key })
    assert.equal(this.sagaLog.entries.findLast((one) => one.is === 'heard')!.refusal, refusal)
    return this
  }

  /** Asserts the final status, or else the running steps, the wake time and the problem. */
  is(wanted: string): this {
    const { wakeAt, problem, isFinished } = this.decision
    const parts = isFinished
      ? this.sagaLog.entries
          .filter((one) => one.is === 'finish')
          .flatMap(({ verdict, why }) => [verdict, why])
      : [...this.calls.keys(), wakeAt < Infinity && `at ${wakeAt}`, problem?.message]
    assert.equal(parts.filter(Boolean).join(' | '), wanted)
    return this
  }
}

it('a step sees earlier results and restarts after a crash, and the saga ends once', () => {
  const scenario = new Scenario(held.step('wire', pivot)).end('hold', 7).kill().is('wire')
  assert.deepEqual(scenario.calls.get('wire')!.variables, { input: 1, hold: 7 })
  scenario.end('wire').at(200).is('succeeded')
  assert.equal(
    scenario.sagaLog.entries.map(({ is }) => is).join(),
    'start,begin,end,begin,begin,end,finish',
  )
})

it('steps that may have taken effect are compensated in reverse order; refused steps and queries are not', () => {
  const saga = held.step('look', { run, kind: 'query' }).step('pack', twice)
  const packing = () => new Scenario(saga).end('hold').end('look')
  new Scenario(saga).end('hold', no).is(`failed | ${failedAt('hold', 'no')}`)
  packing()
    .end('pack', no)
    .is('hold!undo')
    .end('hold!undo')
    .is(`compensated | ${failedAt('pack', 'no')}`)
  packing().kill().end('pack', no).is('pack!undo').kill().end('pack!undo').is('hold!undo')
  packing().end('pack', doubt).at(149).is('at 150').at(150).end('pack', doubt).is('pack!undo')
})

it('a step that must succeed is retried with backoff, reported from the fifth failure, and stopped at the hundredth', () => {
  const scenario = new Scenario(held).end('hold', doubt)
  const pauses: number[] = []
  for (let count = 1; count < 100; count++) {
    const { wakeAt, problem } = scenario.end('hold!undo', doubt).decision
    const message = messageCatalog.format('saga.stepRetrying', {
      key: 'hold!undo',
      attempts: count,
      error: 'doubt',
    })
    assert.deepEqual(problem, count < 5 ? undefined : { key: 'hold!undo', message })
    pauses.push(wakeAt - scenario.now)
    scenario.at(wakeAt)
  }
  assert.deepEqual([...pauses.slice(0, 3), pauses.at(-1)], [1000, 2000, 4000, 600_000])
  scenario.end('hold!undo', doubt).is(notRetried('hold!undo', 'doubt'))
  scenario
    .order('compensate', 'hold!undo')
    .end('hold!undo', doubt)
    .order('skip', 'hold!undo')
    .is(`compensated | ${failedAt('hold', 'doubt')}`)
})

it('the saga timeout waits for running steps, and compensates lost or pending attempts', () => {
  const packing = () =>
    new Scenario(hurried.step('pack', twice).parallel('p', (one) => one.step('a', undoable))).end(
      'hold',
    )
  packing().at(599).is('pack | at 600').at(600).is('pack').end('pack').is('pack!undo')
  packing().kill(600).is('pack!undo')
  packing()
    .end('pack', doubt)
    .at(600)
    .end('pack!undo')
    .end('hold!undo')
    .is(`compensated | ${messageCatalog.format('saga.timedOut', { ms: 500 })}`)
})

it('once a pivot may have taken effect, neither a timeout nor a failure starts a compensation', () => {
  const wiring = () =>
    new Scenario(hurried.step('wire', pivot).step('mail', retriable)).end('hold').at(700)
  const tooLate = messageCatalog.format('saga.pastPivot', { key: 'wire' })
  wiring().end('wire', no).is('hold!undo')
  wiring().order('compensate', '', tooLate).end('wire', doubt).is('at 1700').at(1700).is('wire')
  const stuck = wiring().end('wire').end('mail', no).is(notRetried('mail', 'no'))
  stuck
    .order('compensate', 'mail', tooLate)
    .order('forward', 'mail')
    .end('mail', no)
    .order('skip', 'mail')
    .is('succeeded')
})

it('an operator can compensate past a pivot with an unknown outcome, and must undo it manually', () => {
  const scenario = new Scenario(held.step('wire', pivot))
    .end('hold')
    .end('wire', doubt)
    .order('compensate', 'wire')
  scenario.is(messageCatalog.format('saga.noCompensation', { key: 'wire' }))
  scenario.order(
    'skip',
    'wire',
    messageCatalog.format('saga.alreadyCompensating', { key: 'wire', undoKey: 'wire!undo' }),
  )
  scenario
    .order('skip', 'wire!undo')
    .end('hold!undo')
    .is(`compensated | ${messageCatalog.format('saga.compensationRequested')}`)
  new Scenario(held)
    .end('hold', doubt)
    .order('compensate', '')
    .end('hold!undo')
    .is(`compensated | ${failedAt('hold', 'doubt')}`)
})

it('an action applies only to its step; a skipped step writes the given result and is compensated', () => {
  const pausing = () =>
    new Scenario(held.step('pack', twice).step('wire', pivot)).end('hold').end('pack', doubt)
  pausing()
    .order('skip', 'hold', messageCatalog.format('saga.notAtStep', { key: 'hold', action: 'skip' }))
    .order('forward', 'pack')
    .is('pack')
  const skipped = pausing().receive({ order: 'skip', key: 'pack', value: { pack: 3 } })
  assert.equal(skipped.decision.variables['pack'], 3)
  skipped.end('wire', no).is('pack!undo')
})

it("a sleep is computed once, and ends by the control plane's clock", () => {
  const sleeping = (length: number | Date) =>
    new Scenario(held.sleep('nap', () => length)).end('hold')
  sleeping(50).at(900, 149).is('at 150').at(150).is('succeeded')
  sleeping(50).order('skip', 'nap').is('succeeded')
  sleeping(50).order('compensate', 'nap').is('hold!undo')
  sleeping(new Date(0)).is('succeeded')
  sleeping(NaN).is('hold!undo')
})

it('each event satisfies one wait, in order, however early it arrives', () => {
  const scenario = new Scenario(held.waitFor('first', paid).waitFor('second', paid))
  scenario
    .receive({ event: 'other' })
    .receive({ event: 'paid', value: 1 })
    .end('hold')
    .is(unused('other'))
  const { first, second } = scenario.receive({ event: 'paid', value: 2 }).is('succeeded')
    .decision.variables
  assert.deepEqual([first, second], [1, 2])
})

it('an event counts by its arrival time, and only an optional wait continues without it', () => {
  const waiting = (isOptional = false) =>
    new Scenario(held.waitFor('money', paid, { timeoutMs: 50, isOptional }))
      .end('hold')
      .at(900, 149)
  waiting().receive({ event: 'paid', at: 150 }).is('succeeded')
  waiting()
    .receive({ event: 'paid', at: 151 })
    .is(`hold!undo | ${unused('paid')}`)
  waiting(true).at(900).is('succeeded')
})

it('an event is reported as soon as no wait is left for it, until it is dismissed', () => {
  const saga = held.waitFor('money', paid).sleep('nap', 50)
  const scenario = new Scenario(saga).receive({ event: 'paid' }).is('hold')
  scenario.receive({ event: 'paid' }).is(`hold | ${unused('paid')}`)
  scenario.order('skip', '!events').is('hold').end('hold').is('at 150').at(150).is('succeeded')
  assert.equal(scenario.decision.problem, undefined)
  const relaxed = held.waitFor('money', sagaEvent('paid', { mayBeUnused: true }))
  new Scenario(relaxed).receive({ event: 'paid' }).receive({ event: 'paid' }).is('hold')
})

it('a wait in a parallel branch counts as a use of its event', () => {
  const saga = held.parallel(
    'p',
    (one) => one.sleep('nap', 50),
    (one) => one.waitFor('money', paid),
  )
  const scenario = new Scenario(saga).receive({ event: 'paid' }).is('hold')
  scenario.receive({ event: 'paid' }).is(`hold | ${unused('paid')}`)
  new Scenario(saga)
    .end('hold')
    .receive({ event: 'paid' })
    .is('at 150')
    .receive({ event: 'paid' })
    .is(`at 150 | ${unused('paid')}`)
})

it("an application's invalid event is reported, although a wait is left for it", () => {
  new Scenario(held.waitFor('money', paid))
    .receive({ event: 'paid', problem: 'no number' })
    .is(`hold | ${unused('paid')}`)
})

it("an operator's event is refused if it is invalid, or if its wait is not waiting", () => {
  const refusalsOf = (signal: Partial<Signal>) =>
    new Scenario(held.waitFor('money', paid))
      .receive({ event: 'paid', by: 'ann', ...signal })
      .at(101)
      .is('hold')
      .sagaLog.entries.flatMap((one) => (one.is === 'heard' ? [one.refusal] : []))
  assert.deepEqual(refusalsOf({ problem: 'no number' }), [
    messageCatalog.format('saga.invalidEvent', { event: 'paid', problem: 'no number' }),
  ])
  assert.deepEqual(refusalsOf({ key: 'money' }), [
    messageCatalog.format('saga.notWaitingForEvent', { event: 'paid', key: 'money' }),
  ])
  assert.deepEqual(refusalsOf({}), [])
})

it('an ended saga keeps its final status when a late signal wakes it', () => {
  const scenario = new Scenario(hurried).end('hold').is('succeeded').at(9000).is('succeeded')
  scenario
    .order('compensate', '', messageCatalog.format('saga.ended'))
    .receive({ event: 'paid' })
    .is('succeeded')
  assert.deepEqual(scenario.decision.problem?.events, [1])
})

it('a wait that fails after the pivot needs an operator, who retries or skips it', () => {
  const scenario = new Scenario(held.step('wire', pivot).waitFor('money', paid, { timeoutMs: 50 }))
    .end('hold')
    .end('wire')
  scenario.at(150).is(notRetried('money', 'event "paid" did not arrive within 50 ms'))
  scenario.order('forward', 'money').is('at 200').at(200).order('skip', 'money').is('succeeded')
})

it('branches run concurrently; after a failure none continues, and compensation waits for running steps', () => {
  const saga = held.parallel(
    'p',
    (one) => one.step('a', undoable).step('b', undoable),
    (one) => one.step('c', undoable),
  )
  const both = () => new Scenario(saga).end('hold').is('p[0]/a | p[1]/c')
  const { variables } = both()
    .end('p[1]/c', 3)
    .end('p[0]/a', 1)
    .end('p[0]/b', 2)
    .is('succeeded').decision
  assert.deepEqual({ ...variables }, { input: 1, hold: 'hold', a: 1, b: 2, c: 3 })
  const failed = both().end('p[1]/c', doubt).is('p[0]/a').end('p[0]/a')
  for (const key of ['p[1]/c!undo', 'p[0]/a!undo', 'hold!undo']) failed.is(key).end(key)
  failed.is(`compensated | ${failedAt('p[1]/c', 'doubt')}`)
})

it('a failure in parallel with a running pivot waits for the outcome of the pivot', () => {
  const saga = held.parallel(
    'p',
    (one) => one.step('a', undoable),
    (one) => one.step('wire', pivot),
  )
  const both = () => new Scenario(saga).end('hold').end('p[0]/a', no)
  both().end('p[1]/wire', no).is('hold!undo')
  both().end('p[1]/wire').is(notRetried('p[0]/a', 'no'))
})

it('a cycle of choices ends', () => {
  const state: State = {
    type: 'choice',
    name: 'c',
    next: '',
    hasDefault: false,
    choices: [],
    choose: () => 'c',
  }
  const scenario = new Scenario({ graph: { ...held.graph, start: 'c', states: [state] } })
  scenario.is('failed | the flow has visited 2000 states and is in an endless loop at state "c"')
  const keys = [...scenario.sagaLog.slots.keys()]
  assert.deepEqual([keys[0], keys[1], keys.at(-1)], ['c', 'c#2', 'c#2000'])
})

it('the stored shape hash depends on names, kinds and transitions, but not on options', () => {
  const shape = (name: string, step: Parameters<typeof held.step>[1]) =>
    shapeOf(held.parallel('both', (one) => one.step(name, step)).graph)
  assert.deepEqual([shape('a', undoable), shape('a', twice)], [4558630311692072, 4558630311692072])
  assert.equal(new Set([shape('a', undoable), shape('b', undoable), shape('a', pivot)]).size, 3)
})

it('a failure in one branch immediately ends the wait in another', () => {
  const saga = held.parallel(
    'p',
    (one) => one.waitFor('money', paid),
    (one) => one.step('a', undoable),
  )
  new Scenario(saga).end('hold').end('p[1]/a', no).is('hold!undo')
})

it('each operator action ends a retry pause, also inside a branch', () => {
  const saga = held
    .parallel('p', (one) => one.step('a', twice).step('b', undoable))
    .step('wire', pivot)
  const wanted = { forward: 'p[0]/a', compensate: 'p[0]/a!undo', skip: 'p[0]/b' }
  for (const order of operatorActions)
    new Scenario(saga).end('hold').end('p[0]/a', doubt).order(order, 'p[0]/a').is(wanted[order])
})

it('retrying a step voids later and enclosing decisions, but no call and no other branch', () => {
  const keys = ['before', 'p[0]/step', 'p[0]/behind', 'p[0]/call', 'p[1]/beside', 'p']
  const { slots } = new SagaLog([
    { is: 'begin', key: 'p[0]/call', at: 0 },
    ...keys.map((key) => ({ is: 'end', key, status: 'succeeded', at: 0 }) as const),
    { is: 'again', key: 'p[0]/step', at: 0 },
  ])
  assert.deepEqual(
    keys.filter((key) => slots.get(key)!.ending === undefined),
    ['p[0]/behind', 'p'],
  )
})

it('a step that waits after an outage is retried only by an operator', () => {
  const saga = held.step('pack', { ...undoable, whenExhausted: 'wait' })
  const scenario = new Scenario(saga).end('hold').end('pack', doubt).at(1e9)
  assert.deepEqual([scenario.calls.size, scenario.decision.problem?.key], [0, 'pack'])
  scenario.order('forward', 'pack').is('pack')
})

it('a step keeps its pause after its retries have become an incident', () => {
  const backoff = { minMs: 50, maxMs: 50, jitter: 0 }
  const saga = held.step('pack', { run, compensate: run, backoff, retryForMs: 1e6 })
  const scenario = new Scenario(saga).end('hold').end('pack', doubt)
  scenario.at(60_100).end('pack', doubt).at(60_149)
  assert.deepEqual([scenario.calls.size, scenario.decision.problem?.key], [0, 'pack'])
  assert.ok(scenario.at(60_150).calls.has('pack'))
})
