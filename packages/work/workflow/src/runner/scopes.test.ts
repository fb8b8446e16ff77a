import assert from 'node:assert/strict'
import { test } from 'node:test'
import { drive, nothing } from '../../test/support/driven-workflow.ts'
import { workflowEvent } from '../client/define.ts'
import { findRetryPoints } from '../core/retry-points.ts'

const undoable = { compensate: nothing }
const second = { timeoutMs: 1000 }
const paid = workflowEvent('paid')
const child = { name: 'shipping', version: '1', run: nothing }
const codeOf = (error) => error.code
const resultOf = (run) => JSON.parse(run.instance.history.close.value)
const timeout = 'SETTEE_WORKFLOW_TIMEOUT'

async function book(flow) {
  await flow.step('hotel', nothing, undoable)
  await flow.step('flight', nothing, undoable)
  await flow.step('car', nothing, undoable)
  return 'booked'
}

async function endAll(run, ...keys) {
  for (const key of keys) {
    assert.ok(run.instance.running.has(key), `${key} after ${run.calls}`)
    await run.end(key)
  }
}

test('a block that ends in time gives its result, and leaves no timer', async () => {
  const run = await drive(async (flow) => {
    const result = await flow.within(second, () => book(flow))
    await flow.waitFor(paid)
    return result
  })
  await endAll(run, 'hotel#1', 'flight#1', 'car#1')
  assert.equal(run.instance.wakeAt, Infinity)
  await run.send({ event: 'paid' })
  assert.deepEqual([run.ending, resultOf(run)], ['succeeded', 'booked'])
})

for (const status of ['unknown', 'succeeded'])
  test(`a timeout awaits a step that ends as ${status}, and compensates only the block`, async () => {
    const run = await drive(async (flow) => {
      await flow.step('outer', nothing, undoable)
      return flow.within(second, () => book(flow)).catch(codeOf)
    })
    await endAll(run, 'outer#1', 'hotel#1')
    await run.advance(1000)
    assert.deepEqual(run.calls, ['outer#1', 'hotel#1', 'flight#1'])
    await run.end('flight#1', status)
    await endAll(run, 'flight#1!undo')
    assert.equal(run.ending, 'running')
    await endAll(run, 'hotel#1!undo')
    assert.deepEqual([run.ending, resultOf(run), run.calls.length], ['succeeded', timeout, 5])
  })

test('a step or child that succeeds after the cancellation gives the function its result', async () => {
  const run = await drive((flow) =>
    flow.within(second, () => Promise.all([flow.step('charge', nothing), flow.child(child, 1)])),
  )
  await run.advance(1000)
  assert.ok(run.instance.history.find('child(shipping)#1').isChildCancelled)
  await run.end('charge#1', 'succeeded', { value: '7' })
  await run.endChild('child(shipping)#1', { status: 'succeeded', value: '8' })
  assert.deepEqual([run.ending, resultOf(run)], ['succeeded', [7, 8]])
})

test('a block cannot escape its timeout by catching the abort', async () => {
  const run = await drive((flow) =>
    flow
      .within(second, async () => {
        await flow.waitFor(paid).catch(nothing)
        for (;;) await flow.step('other card', nothing).catch(nothing)
      })
      .catch(codeOf),
  )
  const warnings = []
  run.instance.driver.log = (_, message) => warnings.push(message)
  await run.advance(1000)
  assert.deepEqual([resultOf(run), run.calls], [timeout, []])
  assert.match(warnings.join(), /^step "other card" does not run, .* flow.cleanUp\(\)$/)
})

test('a loop can time out more often than a workflow may be refused', async () => {
  const run = await drive(async (flow) => {
    for (let i = 0; i < 20; i++)
      await flow
        .within(second, () => flow.waitFor(paid).finally(() => flow.sleep(1)))
        .catch(nothing)
  })
  for (let i = 0; i < 20; i++) await run.advance(1000)
  assert.equal(run.ending, 'succeeded')
})

test('a pivot in a scope refuses the cancellation, unless it has failed', async () => {
  for (const [status, result] of [
    ['succeeded', 'done'],
    ['failed', timeout],
  ]) {
    const run = await drive((flow) =>
      flow
        .within(second, async () => {
          await flow.step('pay', nothing, { kind: 'pivot' }).catch(nothing)
          await flow.sleep(5000)
          return 'done'
        })
        .catch(codeOf),
    )
    await run.advance(1000)
    await run.end('pay#1', status)
    await run.advance(5000)
    assert.equal(resultOf(run), result)
  }
})

test("a child's pivot refuses the cancellation, and the block goes on", async () => {
  const run = await drive((flow) =>
    flow.within(second, async () => {
      await flow.step('reserve', nothing, undoable)
      await flow.child(child, 1)
      return book(flow)
    }),
  )
  await run.end('reserve#1')
  await run.advance(1000)
  await run.endChild('child(shipping)#1', { status: 'succeeded', pivot: 'ship#1' })
  await endAll(run, 'hotel#1', 'flight#1', 'car#1')
  assert.deepEqual([run.ending, resultOf(run)], ['succeeded', 'booked'])
})

test('the losers of a race are compensated before the winner is known', async () => {
  const run = await drive((flow) =>
    flow.first({ trip: () => book(flow), paid: () => flow.waitFor(paid) }),
  )
  await run.end('hotel#1')
  await run.send({ event: 'paid', value: 3 })
  await endAll(run, 'flight#1', 'flight#1!undo', 'hotel#1!undo')
  assert.deepEqual([run.ending, resultOf(run)], ['succeeded', { branch: 'paid', value: 3 }])
})

test('lost timers are closed, and a lost wait takes no event', async () => {
  const run = await drive(async (flow) => {
    const later = flow.waitFor(paid)
    await flow.sleep(0)
    await flow.first({
      step: () => flow.step('quote', nothing),
      timer: async () => await flow.sleep(5000),
      wait: async () => await flow.waitFor(paid, second),
    })
    return later
  })
  await run.end('quote#1')
  assert.equal(run.instance.wakeAt, Infinity)
  await run.send({ event: 'paid', value: 3 })
  assert.deepEqual([run.ending, resultOf(run)], ['succeeded', 3])
})

test('a branch with a pivot wins over one that has ended earlier', async () => {
  const run = await drive((flow) =>
    flow.first({
      pay: () => flow.step('pay', nothing, { kind: 'pivot' }),
      voucher: () => flow.step('voucher', nothing, undoable),
    }),
  )
  await endAll(run, 'voucher#1', 'pay#1', 'voucher#1!undo')
  assert.deepEqual([run.ending, resultOf(run).branch], ['succeeded', 'pay'])
})

for (const status of ['succeeded', 'unknown'])
  test(`a loser without a compensation that ends as ${status} is reported`, async () => {
    const run = await drive((flow) =>
      flow.first({ a: () => flow.step('a', nothing), b: () => flow.step('b', nothing) }),
    )
    await run.end('a#1')
    await run.end('b#1', status)
    assert.equal(run.ending, 'succeeded leftEffect b#1')
  })

test('a failed clean-up raises an incident', async () => {
  const run = await drive((flow) =>
    flow
      .within(second, async () => {
        await flow.step('hotel', nothing, undoable)
        await flow.waitFor(paid).finally(() => flow.cleanUp(() => flow.step('release', nothing)))
      })
      .catch(codeOf),
  )
  await run.end('hotel#1')
  await run.advance(1000)
  await run.end('release#1', 'failed')
  for (let i = 0; i < run.instance.retryPolicy.attemptsBeforeIncident; i++) {
    await run.advance(run.instance.retryPolicy.maxMs)
    await run.end('hotel#1!undo', 'unknown')
  }
  assert.equal(run.instance.problem.key, 'hotel#1!undo')
  assert.equal(run.instance.summarize().open[0].key, 'hotel#1!undo')
  await run.send({ order: 'skip', key: 'hotel#1!undo', by: 'ada' })
  assert.equal(run.ending, 'succeeded cleanUp release#1')
})

test('an outer timeout stops an inner scope, but a scope in a clean-up has its own limit', async () => {
  const run = await drive((flow) =>
    flow
      .within(second, async () => {
        try {
          await flow.within({ timeoutMs: 9000 }, () => book(flow))
        } finally {
          await flow.cleanUp(() => flow.within(second, () => flow.waitFor(paid)).catch(nothing))
        }
      })
      .catch(codeOf),
  )
  await run.advance(1000)
  await run.end('hotel#1')
  assert.deepEqual(run.calls, ['hotel#1'])
  await run.advance(1000)
  await endAll(run, 'hotel#1!undo')
  assert.deepEqual([run.ending, resultOf(run)], ['succeeded', timeout])
})

test("a workflow's cancellation passes through a scope, whose deadline then stops no clean-up", async () => {
  const run = await drive((flow) =>
    flow.within(second, () => book(flow).finally(() => flow.step('release', nothing))),
  )
  await run.send({ order: 'cancel' })
  await run.advance(1000)
  await endAll(run, 'hotel#1', 'release#1', 'hotel#1!undo')
  assert.equal(run.ending, 'cancelled')
})

test('a scope completes its compensation after the function has returned', async () => {
  const run = await drive((flow) =>
    Promise.race([flow.within(second, () => book(flow)), flow.waitFor(paid)]),
  )
  await run.end('hotel#1')
  await run.advance(1000)
  await run.send({ event: 'paid' })
  await endAll(run, 'flight#1', 'flight#1!undo', 'hotel#1!undo')
  assert.equal(run.ending, 'succeeded')
})

test('a timeout does not stop an operation that began outside the block', async () => {
  const run = await drive(async (flow) => {
    const payment = flow.waitFor(paid)
    return [await flow.within(second, () => payment).catch(codeOf), await payment]
  })
  await run.advance(1000)
  await run.send({ event: 'paid', value: 3 })
  assert.deepEqual(resultOf(run), [timeout, 3])
})

test('a bug in a branch undoes nothing', async () => {
  const run = await drive((flow) =>
    flow.first({ trip: () => book(flow), bug: async () => (await flow.sleep(1)).field }),
  )
  await run.advance(1)
  await run.end('hotel#1')
  assert.deepEqual([run.instance.problem.kind, run.calls], ['bug', ['hotel#1']])
})

for (const [body, message] of [
  [(flow) => flow.within(second, () => new Promise(nothing)), /does not come from `flow`/],
  [(flow) => flow.within(second, flow.sleep(1)), /needs a function/],
  [(flow) => flow.first({ a: flow.sleep(1) }), /1 to 100 functions/],
  [(flow) => flow.within(second, () => flow.continueAsNew()), /not inside/],
  [(flow) => flow.waitUntil(async () => false), /must not be async/],
  [(flow) => flow.waitUntil(new Date(0)), /sleepUntil/],
])
  test(`a wrong use is an incident: ${message.source}`, async () => {
    assert.match((await drive(body)).instance.problem.message, message)
  })

test('a retry of a timeout starts the block again, with a new deadline and new keys', async () => {
  const run = await drive((flow) => flow.within(second, () => book(flow)))
  const { history } = run.instance
  await run.end('hotel#1')
  await run.advance(1000)
  await endAll(run, 'flight#1', 'flight#1!undo', 'hotel#1!undo')
  assert.equal(run.ending, 'compensated failed within()#1')
  assert.match(findRetryPoints(history).get('flight#1'), /has been undone/)
  for (const key of ['within()#1', 'hotel#1']) {
    await run.send({ order: 'retry', key, failedKey: 'within()#1', by: 'ada' })
    await run.advance(999)
    await endAll(run, 'hotel#1')
    await run.advance(1)
    await endAll(run, 'flight#1', 'flight#1!undo', 'hotel#1!undo')
  }
  assert.equal(history.find('hotel#1').round, 2)
})

test('a retry repeats a timeout that the code has handled', async () => {
  const run = await drive(async (flow) => {
    await flow.step('hotel', nothing, undoable)
    await flow.within(second, () => flow.waitFor(paid)).catch(() => flow.step('debit', nothing))
    await flow.step('send', nothing)
  })
  await run.end('hotel#1')
  await run.advance(1000)
  await run.end('debit#1')
  await run.end('send#1', 'failed')
  await run.end('hotel#1!undo')
  run.calls.length = 0
  await run.send({ order: 'retry', key: 'hotel#1', failedKey: 'send#1', by: 'ada' })
  await endAll(run, 'hotel#1', 'send#1')
  assert.deepEqual([run.ending, run.calls.length], ['succeeded', 2])
})

test('a condition still holds when its function continues', async () => {
  const run = await drive(async (flow) => {
    let tickets = 0
    const take = async () => (await flow.waitUntil(() => tickets > 0, second)) && tickets--
    const takers = Promise.all([take(), take()])
    tickets += await flow.waitFor(paid)
    return takers
  })
  await run.send({ event: 'paid', value: 1 })
  await run.advance(1000)
  assert.deepEqual([run.ending, resultOf(run)], ['succeeded', [1, false]])
})

for (const [name, mayBeUnused, ending] of [
  ['step', false, /^succeeded leftEffect voucher#1$/],
  ['event', false, /^succeeded leftEffect wait/],
  ['optional event', true, /^succeeded$/],
])
  test(`the ${name} of a branch that has ended, and then loses to a pivot, is accounted for`, async () => {
    const run = await drive((flow) =>
      flow.first({
        card: () => flow.step('card', nothing, { kind: 'pivot' }),
        other: () => (name === 'step' ? flow.step('voucher', nothing) : flow.waitFor(paid)),
      }),
    )
    await (name === 'step' ? run.end('voucher#1') : run.send({ event: 'paid', mayBeUnused }))
    await run.end('card#1')
    assert.match(run.ending, ending)
  })
