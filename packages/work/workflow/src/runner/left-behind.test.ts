/** What becomes of operations that lose a race, that nothing awaits, or that outlive the function. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { refuse } from '@settee/kit'
import { drive, nothing, type Body } from '../../test/support/driven-workflow.ts'
import { workflowEvent } from '../client/define.ts'
import type { Flow, FlowStepOptions } from '../client/flow-types.ts'

type Wrap = (promise: Promise<unknown>, flow: Flow) => Promise<unknown>

const hour = 3_600_000
const [legal, finance] = [workflowEvent('legal'), workflowEvent('finance')]
const retried = { retryMs: 100 }
const wraps: Record<string, Wrap> = {
  directly: (one) => one,
  'in all': (one, flow) => Promise.all([Promise.resolve(), one, flow.waitFor(finance)]),
  'in any': (one, flow) => Promise.any([one, flow.waitFor(finance)]),
  'in allSettled': (one, flow) => Promise.allSettled([one, flow.waitFor(finance)]),
  'in an inner race': (one, flow) => Promise.race([one, flow.waitFor(finance)]),
  'with finally': (one) => one.finally(nothing),
  'in a chain': (one) =>
    Promise.all([one.then(nothing), Promise.resolve()])
      .catch(nothing)
      .finally(nothing),
}

for (const [name, wrap] of Object.entries(wraps)) {
  it(`a wait that has lost a race ${name} leaves its event to a later wait`, async () => {
    const run = await drive(async (flow) => {
      await Promise.race([wrap(flow.waitFor(legal), flow), flow.sleep(10)])
      await flow.sleep(10)
      await flow.waitFor(legal)
    })
    await run.advance(10)
    await run.send({ event: 'legal' })
    await run.advance(10)
    assert.equal(run.ending, 'succeeded')
  })

  it(`a step that has lost a race ${name} is retried only when it is awaited again`, async () => {
    const run = await drive(async (flow) => {
      const charging = wrap(flow.step('charge', nothing), flow)
      await Promise.race([charging, flow.sleep(10)])
      await flow.sleep(1000)
      await charging
    })
    await run.end('charge#1', 'unknown', retried)
    await run.advance(10)
    await run.advance(999)
    assert.equal(run.calls.length, 1)
    await run.advance(1)
    assert.equal(run.calls.length, 2)
    await run.end('charge#1')
    if (run.ending === 'running') await run.send({ event: 'finance' })
    assert.equal(run.ending, 'succeeded')
  })
}

const raceCharge =
  (options: FlowStepOptions = {}): Body =>
  (flow) =>
    Promise.race([flow.step('charge', nothing, options), flow.sleep(10)])

for (const [options, next, ending] of [
  [{}, [], 'succeeded leftEffect charge#1'],
  [{ compensate: nothing }, ['charge#1!undo'], 'succeeded'],
  [{ kind: 'pivot' }, ['charge#1'], 'succeeded leftEffect charge#1'],
] as const) {
  it(`after the return, an unknown outcome with [${Object.keys(options).join()}] leads to [${next.join()}]`, async () => {
    const run = await drive(raceCharge(options))
    await run.end('charge#1', 'unknown', retried)
    await run.advance(hour)
    assert.deepEqual(run.calls.slice(1), next)
    for (const key of next) await run.end(key)
    assert.equal(run.ending, ending)
  })
}

it('an attempt that succeeds after the return is reported, and one that refuses is not', async () => {
  const endings = []
  for (const status of ['succeeded', 'failed'] as const) {
    const run = await drive(raceCharge())
    await run.advance(10)
    await run.end('charge#1', status)
    endings.push(run.ending)
  }
  assert.deepEqual(endings, ['succeeded leftEffect charge#1', 'succeeded'])
})

it('the queued steps of a lost race never run', async () => {
  const run = await drive(async (flow) => {
    const steps = Array.from({ length: 150 }, () => flow.step('charge', nothing))
    await Promise.race([Promise.allSettled(steps), flow.sleep(10)])
  })
  await run.advance(10)
  for (const key of run.calls) await run.end(key, 'failed')
  assert.deepEqual([run.calls.length, run.ending], [100, 'succeeded'])
})

const branches: Record<string, (flow: Flow) => Promise<unknown>> = {
  awaits: async (flow) => [await flow.waitFor(legal)],
  returns: async (flow) => flow.waitFor(legal),
  'goes on after': async (flow) => {
    await flow.sleep(1)
    await branches['awaits']!(flow)
    await flow.waitFor(finance)
  },
}
for (const [name, branch] of Object.entries(branches)) {
  it(`a lost async function that ${name} a wait is reported, unless it is awaited later`, async () => {
    const endings = []
    for (const isAwaited of [false, true]) {
      const run = await drive(async (flow) => {
        const approving = branch(flow)
        await Promise.race([approving, flow.sleep(10)])
        await flow.sleep(10)
        if (isAwaited) await approving
      })
      await run.advance(10)
      await run.send({ event: 'legal' })
      await run.advance(10)
      if (run.ending === 'running') await run.send({ event: 'finance' })
      endings.push(run.ending)
    }
    assert.deepEqual(endings, ['succeeded leftEffect waitFor(legal)#1', 'succeeded'])
  })
}

it('an event that a combination took before it lost is reported', async () => {
  const run = await drive((flow) =>
    Promise.race([wraps['in all']!(flow.waitFor(legal), flow), flow.sleep(10)]),
  )
  await run.send({ event: 'legal' })
  await run.advance(10)
  assert.equal(run.ending, 'succeeded leftEffect waitFor(legal)#1')
})

it('a promise of the function that loses a race does not make later steps look lost', async () => {
  for (const create of [() => Promise.withResolvers().promise, branches['returns']!]) {
    const run = await drive(async (flow) => {
      const condition = create(flow)
      await flow.step('hold', nothing)
      await Promise.race([condition, flow.sleep(10)])
      await flow.step('ship', nothing)
    })
    await run.end('hold#1')
    await run.advance(10)
    await run.end('ship#1')
    assert.equal(run.ending, 'succeeded')
  }
})

it('the callback of a loser still runs if the function waits for nothing else', async () => {
  const run = await drive(async (flow) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    await Promise.race([flow.waitFor(legal).finally(resolve), flow.sleep(10)])
    await promise
  })
  await run.advance(10)
  await run.send({ event: 'legal' })
  assert.equal(run.ending, 'succeeded')
})

const unread = 'succeeded unreadError charge#1'
for (const [name, wrap, ending] of [
  ['nothing', (one) => one, unread],
  ['then', (one) => one.then(nothing), unread],
  ['finally', (one) => one.finally(nothing), unread],
  ['all', (one) => Promise.all([one, Promise.resolve()]), unread],
  [
    'an async function',
    async (one) => {
      await one
    },
    unread,
  ],
  ['catch', (one) => one.catch(nothing), 'succeeded'],
  ['allSettled', (one) => Promise.allSettled([one, Promise.resolve()]), 'succeeded'],
] as [string, Wrap, string][]) {
  it(`a failure that goes to ${name} without an await ends as "${ending}"`, async () => {
    const run = await drive(async (flow) => {
      void wrap(flow.step('charge', nothing), flow)
      await flow.sleep(10)
    })
    await run.end('charge#1', 'failed')
    await run.advance(10)
    assert.equal(run.ending, ending)
  })
}

it('a last step without an await makes one attempt', async () => {
  const run = await drive(async (flow) => void flow.step('charge', nothing))
  await run.end('charge#1', 'unknown', retried)
  assert.deepEqual([run.calls, run.ending], [['charge#1'], unread])
})

it('a workflow that runs on reports an unread failure after an hour, until it is dismissed', async () => {
  const run = await drive(async (flow) => {
    void flow.step('charge', nothing)
    await flow.waitFor(legal)
  })
  await run.end('charge#1', 'unknown')
  assert.deepEqual([run.instance.problem, run.instance.wakeAt], [undefined, hour + 1])
  await run.advance(hour)
  assert.deepEqual([run.instance.problem?.kind, run.instance.wakeAt], ['unreadError', Infinity])
  await run.send({ order: 'dismiss' })
  assert.equal(run.instance.problem, undefined)
  await run.send({ event: 'legal' })
  assert.equal(run.ending, 'succeeded')
})

it('a failure is reported unless it is a refusal', async () => {
  const both: Body = (flow) =>
    Promise.all([flow.step('charge', nothing), flow.step('mail', nothing)])
  const refusing: Body = (flow, input) => both(flow, input).then(() => Promise.reject(refuse('no')))
  for (const [body, status, ending] of [
    [both, 'unknown', 'failed failed charge#1'],
    [both, 'failed', 'failed'],
    [refusing, 'succeeded', 'failed'],
  ] as const) {
    const run = await drive(body)
    await run.end('charge#1', status)
    await run.end('mail#1')
    assert.equal(run.ending, ending)
  }
})

it('a clean-up that fails or throws after a cancellation is reported', async () => {
  for (const [status, after, ending] of [
    ['succeeded', nothing, 'cancelled'],
    ['failed', nothing, 'cancelled cleanUp release#1'],
    ['succeeded', () => JSON.parse('') as void, 'cancelled cleanUp'],
  ] as const) {
    const run = await drive((flow) =>
      flow.sleep(hour).finally(() => flow.step('release', nothing).then(after)),
    )
    await run.send({ order: 'cancel' })
    await run.end('release#1', status)
    assert.equal(run.ending, ending)
  }
})

it('a sleep without an await is reported if a step has overtaken it', async () => {
  const run = await drive(async (flow) => {
    void flow.sleep(hour)
    await flow.step('charge', nothing)
  })
  await run.end('charge#1')
  assert.equal(run.ending, 'succeeded leftEffect sleep()#1')
})
