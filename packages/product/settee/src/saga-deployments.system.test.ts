/** Tests sagas that wait while a deployment changes their code, and events that arrive too late. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { it } from 'node:test'
import type { Incident } from '@settee/boot'
import type { SagaDetail } from '@settee/saga/internal/api'
import { callCommand } from '../test/support/call-command.ts'
import { barrier, createApp, defineSaga, orchestrate, refuse, sagaEvent, sagas } from './index.ts'
import type { Saga, Step } from './index.ts'
import { stateMachine } from './seata/index.ts'
import { testApp } from './testing.ts'

const dayMs = 86_400_000
const paid = sagaEvent('paid')

async function open() {
  const test = await testApp(createApp({ name: 'shop' }), ['--log.level=error'])
  const url = test.controlPlane.listeners.find(({ name }) => name === 'http')!.address
  let running: { stop(): Promise<void> } | undefined
  async function ask<Answer>(line: string): Promise<Answer> {
    const { answer, isChange } = await callCommand(url, line)
    if (isChange) await test.advance(1000)
    return answer as Answer
  }
  return {
    ...test,
    ...sagas(test.app.context),
    ask,
    async deploy(...all: Saga[]) {
      if (running !== undefined) await Promise.all([running.stop(), test.advance(2000)])
      running = await test.add(
        all.reduce((app, one) => app.use(orchestrate(one)), createApp({ name: 'bank' })),
      )
    },
    incidents: async () =>
      (await ask<Incident[]>('incidents')).filter(({ module }) => module === 'saga'),
    status: async (id: string) => (await ask<SagaDetail>(`saga show pay ${id}`)).status,
  }
}

type Pass = (step: Step, work: () => void) => unknown
const plainly: Pass = (_, work) => work()

function payOf(did: string[], pass: Pass, more: { ifUnrecorded?: 'compensate' | 'skip' } = {}) {
  return defineSaga('pay')
    .step('debit', {
      ...more,
      run: (_, step) => pass(step, () => did.push(`debit ${step.id}`)),
      compensate: (_, step) => pass(step, () => did.push(`refund ${step.id}`)),
    })
    .waitFor('payment', paid, { timeoutMs: dayMs })
}

it('if a barrier has no record of a successful step, an operator or ifUnrecorded decides', async () => {
  const did: string[] = []
  const once = barrier(new DatabaseSync(':memory:'))
  const swallowing: Pass = (step, work) => once(step, 'renamed', work).catch(() => {})
  await using test = await open()
  async function deployUnder(ids: string[], before: Pass, after: Saga) {
    await test.deploy(payOf(did, before))
    for (const id of ids) await test.start(payOf(did, before), undefined, { id })
    await test.advance(1000)
    await test.deploy(after)
    await test.jump(dayMs)
    await test.advance(2000)
    return did.splice(0).filter((one) => one.startsWith('refund'))
  }
  assert.deepEqual(await deployUnder(['a', 'b'], once, payOf(did, swallowing)), [])
  assert.match(
    (await test.incidents())[0]!.message,
    /"a" \(\+1\) is stuck: step "debit!undo" .* no record/,
  )
  await test.ask('saga compensate pay a')
  await test.ask('saga skip pay b debit!undo')
  assert.deepEqual(did.splice(0), ['refund a'])
  const added = (ifUnrecorded: 'compensate' | 'skip') => payOf(did, once, { ifUnrecorded })
  assert.deepEqual(await deployUnder(['c'], plainly, added('compensate')), ['refund c'])
  assert.deepEqual(await deployUnder(['d'], plainly, added('skip')), [])
  assert.deepEqual(await deployUnder(['e'], once, payOf(did, plainly)), ['refund e'])
  for (const id of 'abcde') assert.equal(await test.status(id), 'compensated')
})

it('an attempt with an unknown outcome is not compensated, unless it may predate the barrier', async () => {
  const did: string[] = []
  const once = barrier(new DatabaseSync(':memory:'))
  const failing = (pass: Pass) =>
    defineSaga('pay').step('debit', {
      maxAttempts: 2,
      backoff: { minMs: 60_000, jitter: 0 },
      run: (_, step) => pass(step, () => assert.fail('the answer is lost')),
      compensate: (_, step) => pass(step, () => did.push('refund')),
    })
  await using test = await open()
  for (const [id, pass] of [
    ['old', plainly],
    ['new', once],
  ] as const) {
    await test.deploy(failing(pass))
    await test.start(failing(pass), undefined, { id })
    await test.advance(1000)
  }
  await test.jump(60_000)
  await test.advance(2000)
  assert.deepEqual(
    [await test.status('old'), await test.status('new'), did],
    ['troubled', 'compensated', []],
  )
})

it('named barrier passes are compensated one by one, and so is a called state machine', async () => {
  const did: string[] = []
  const once = barrier(new DatabaseSync(':memory:'))
  const transfer = defineSaga('transfer').step('both', {
    async run(_, step) {
      await once(step, 'debit', () => did.push('debit'))
      await once(step, 'credit', () => Promise.reject(refuse('the account is closed')))
    },
    async compensate(_, step) {
      for (const name of ['credit', 'debit']) await once(step, name, () => did.push(`undo ${name}`))
    },
  })
  const task = (ServiceMethod: string) => ({
    Type: 'ServiceTask',
    ServiceName: 'bank',
    ServiceMethod,
  })
  const States = {
    Call: {
      Type: 'SubStateMachine',
      StateMachineName: 'inner',
      CompensateState: 'Free',
      Next: 'Undo',
    },
    Free: task('free'),
    Undo: { Type: 'CompensationTrigger' },
  }
  const bank = (step: Step<unknown>) => ({
    hold: () => once(step, () => did.push('hold')),
    free: () => once(step, () => did.push('free')),
  })
  const outer = stateMachine(
    { Name: 'outer', StartState: 'Call', States },
    {
      machines: [{ Name: 'inner', StartState: 'Hold', States: { Hold: task('hold') } }],
      services: () => ({ bank }),
    },
  )
  await using test = await open()
  await test.deploy(transfer, outer)
  await test.start(transfer, undefined)
  await test.advance(1000)
  await test.start(outer, {})
  await test.advance(1000)
  assert.deepEqual(did, ['debit', 'undo debit', 'hold', 'free'])
})

it('an unhandled event is an incident until it is dismissed, also after the saga has ended', async () => {
  const pay = defineSaga('pay').waitFor('payment', paid).sleep('nap', dayMs)
  const second = { cents: 9007199254740993n }
  await using test = await open()
  await test.deploy(pay)
  for (const id of 'abcd') {
    await test.start(pay, undefined, { id })
    assert.deepEqual(await test.signal(pay, id, paid, undefined, { signalId: '1' }), {})
    assert.deepEqual(await test.signal(pay, id, paid, undefined, { signalId: '1' }), {
      isDuplicate: true,
    })
    await test.signal(pay, id, sagaEvent<typeof second>(id === 'a' ? 'renamed' : 'paid'), second)
  }
  await test.advance(1000)
  assert.match(
    (await test.incidents())[0]!.message,
    /"a" \(\+3\) has an unused event: .* "renamed"/,
  )
  await test.ask('saga dismiss pay a')
  await test.jump(dayMs)
  await test.advance(1000)
  await test.deploy()
  await test.result(pay, 'b')
  await assert.rejects(test.signal(pay, 'b', paid, undefined), {
    code: 'SETTEE_SAGA_CONFLICT',
    message: /has ended, so the signal was not stored/,
  })
  await assert.rejects(test.ask('saga compensate pay b'), /the saga has ended/)
  const { offers, pending } = await test.ask<SagaDetail>('saga show pay b')
  assert.deepEqual(
    [offers.map(({ action }) => action), pending.map(({ name, result }) => [name, result])],
    [['dismiss'], [['paid', '{ cents: 9007199254740993n }']]],
  )
  await test.ask('saga dismiss pay b')
  assert.deepEqual(
    (await test.incidents()).map(({ values }) => values['ids']),
    ['c (+1)'],
  )
  const { count, ids } = await test.ask<{ count: number; ids: string[] }>('saga dismiss-ended pay')
  assert.deepEqual([count, ids.toSorted()], [2, ['c', 'd']])
  assert.deepEqual(await test.incidents(), [])
  for (const id of 'abcd') assert.equal(await test.status(id), 'succeeded')
})

it('a waiting saga whose name, version or step changes is an incident, and continues when its code is back', async () => {
  const of = (name: string, version: number, step: string) =>
    defineSaga(name, { version }).waitFor(step, paid)
  const first = of('pay', 1, 'payment')
  await using test = await open()
  await test.deploy(first)
  await test.start(first, undefined, { id: 'a' })
  await test.advance(1000)
  await test.deploy(of('pay', 1, 'renamed'))
  await test.signal(first, 'a', paid, undefined)
  await test.advance(1000)
  assert.match((await test.incidents())[0]!.message, /steps of version 1 have changed/)
  await test.deploy(of('pay', 2, 'payment'), of('payout', 1, 'payment'))
  await test.incidents()
  await test.advance(301_000)
  assert.ok((await test.incidents()).some(({ kind }) => kind === 'unserved'))
  await test.deploy(first)
  await test.advance(2000)
  assert.equal(await test.status('a'), 'succeeded')
})
