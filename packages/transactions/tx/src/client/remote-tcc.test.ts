/** Seata's remote form of TCC, with a real coordinator. The interop group `transactions` adds Java. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { after, test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { currentContext } from '@settee/kit'
import { until } from '@settee/test-support/until'
import {
  barrier,
  createTx,
  remoteTcc,
  runWithXid,
  tcc,
  type BusinessActionContext,
  type TccStep,
  type Tx,
} from '../index.ts'
import { createTxServer } from '../server.ts'

const server = createTxServer({ port: 0, journal: createMemoryJournal(), onFailed: assert.ifError })
await server.start()
const clients: Tx[] = []
after(() => Promise.all(clients.map((tx) => tx.close())).then(() => server.stop()))

function connect(applicationId: string): Tx {
  clients.push(createTx({ applicationId, address: server.address }))
  return clients.at(-1)!
}

const shop = connect('shop')
const once = barrier(new DatabaseSync(':memory:'))
const run = <Result>(work: () => Result) => shop.run({ name: 'trip' }, work)
const fail = (): never => assert.fail('wanted')
const seat = { seat: '12A' }
type Seat = typeof seat

/** Starts a process that provides an action. `steps` lists what the barrier has let through. */
async function provide({ name = crypto.randomUUID() as string, app = 'airline', remote = true }) {
  const tx = connect(app)
  const [calls, steps]: [string[], string[]] = [[], []]
  const note = (phase: string) => async (context: Seat, step: TccStep) => {
    await once(step, () => void steps.push(`${phase} ${JSON.stringify(context)}`))
    calls.push(phase)
  }
  const phases = { try: note('try'), confirm: note('confirm'), cancel: note('cancel') }
  const action = tcc(tx, { name, remote, ...phases })
  await tx.run({ name: 'connect' }, () => action(seat))
  await until(() => calls.includes('confirm'), { what: 'the provider is connected' })
  calls.length = steps.length = 0
  const waitFor = (phase: string) => until(() => calls.includes(phase), { what: phase })
  const call = (send: (caller: BusinessActionContext) => unknown, context: object = seat) =>
    remoteTcc(shop, { name, try: (_, caller) => send(caller) })(context)
  return { tx, name, action, steps, waitFor, call }
}

const stepsOf = (...phases: string[]) => phases.map((phase) => `${phase} {"seat":"12A"}`)

test('the provider confirms the branch of its caller, and skips a repeated try', async () => {
  const { action, steps, waitFor, call } = await provide({})
  const send = (caller: BusinessActionContext) => action.tryFor(caller, seat)
  await run(() => call((caller) => send(caller).then(() => send(caller))))
  await waitFor('confirm')
  assert.deepEqual(steps, stepsOf('try', 'confirm'))
})

test('a call whose error is caught still rolls back, and the provider cancels', async () => {
  const { action, steps, waitFor, call } = await provide({})
  const loseResponse = (caller: BusinessActionContext) => action.tryFor(caller, seat).then(fail)
  const result = run(() => call(loseResponse).catch(() => {}))
  await assert.rejects(result, { code: 'SETTEE_TX_ROLLED_BACK' })
  await waitFor('cancel')
  assert.deepEqual(steps, stepsOf('try', 'cancel'))
})

test('an empty rollback does nothing, and blocks the late try', async () => {
  const { action, steps, waitFor, call } = await provide({})
  const delayed: BusinessActionContext[] = []
  await assert.rejects(run(() => call((caller) => delayed.push(caller)).then(fail)))
  await waitFor('cancel')
  await assert.rejects(action.tryFor(delayed[0]!, seat), { code: 'SETTEE_TX_BARRIER_REFUSED' })
  assert.deepEqual(steps, [])
})

test('the provider registers the branch if the caller has not, but only in a transaction', async () => {
  const { action, steps, waitFor } = await provide({ remote: false })
  await assert.rejects(action.tryFor(null, seat), { code: 'SETTEE_TX_PROPAGATION' })
  await run(() => action.tryFor(null, seat))
  await waitFor('confirm')
  assert.deepEqual(steps, stepsOf('try', 'confirm'))
})

test('a branch is refused unless exactly one application provides the action', async () => {
  const refused = (message: RegExp) => ({ code: 'SETTEE_TX_BRANCH_REFUSED', message })
  const misspelt = remoteTcc(shop, { name: 'saet', try: fail })
  await assert.rejects(
    run(() => misspelt(seat)),
    refused(/no connected application/),
  )
  const { name, call } = await provide({})
  await provide({ name, app: 'theatre' })
  await assert.rejects(
    run(() => call(fail)),
    refused(/"airline", "theatre"/),
  )
})

test('the cancel waits for its application, although another has an action of that name', async () => {
  const { tx, name, action, call } = await provide({})
  const otherSteps: string[][] = []
  const result = run(async () => {
    await call((caller) => action.tryFor(caller, seat))
    otherSteps.push((await runWithXid(undefined, () => provide({ name, app: 'theatre' }))).steps)
    await tx.close()
    fail()
  })
  await assert.rejects(result, /wanted/)
  const restarted = connect('airline')
  const cancelled = Promise.withResolvers<object>()
  tcc(restarted, { name, remote: true, try: fail, confirm: fail, cancel: cancelled.resolve })
  assert.deepEqual([await cancelled.promise, otherSteps], [seat, [[]]])
})

for (const [problem, change, context] of [
  [/no value of "seat"/, {}, { place: '12A' }],
  [/another value of "seat"/, {}, { seat: '12a' }],
  [/action "other"/, { actionName: 'other' }, seat],
  [/no valid xid/, { branchId: "1' --" }, seat],
] as const) {
  test(`a try that its phase two would not match is refused: ${problem.source}`, async () => {
    const { action, steps, call } = await provide({})
    const send = (caller: BusinessActionContext) => action.tryFor({ ...caller, ...change }, seat)
    await assert.rejects(
      run(() => call(send, context)),
      problem,
    )
    assert.deepEqual(steps, [])
  })
}

test('an action without `remote` refuses the branch of a caller', async () => {
  const { action, name } = await provide({ remote: false })
  const caller = { xid: 'a:1:2', branchId: '3', actionName: name, actionContext: seat }
  await assert.rejects(action.tryFor(caller, seat), /remote: true/)
})

test("a second branch within the caller's try is refused, unless the handler asks for it", async () => {
  const [outer, inner] = [await provide({}), await provide({})]
  await run(() =>
    outer.call(async (caller) => {
      assert.equal(currentContext().tccTryXid, caller.xid)
      await outer.action.tryFor(caller, seat)
      await runWithXid(shop.currentXid(), () => inner.action(seat))
    }),
  )
  await inner.waitFor('confirm')
  const refused = { code: 'SETTEE_TX_PROPAGATION', message: /tryFor/ }
  await assert.rejects(
    run(() => outer.call(() => outer.action(seat))),
    refused,
  )
})

test('a try that returns false rolls back, and the provider cancels', async () => {
  const { waitFor, call } = await provide({})
  await assert.rejects(
    run(() => call(() => false)),
    { code: 'SETTEE_TX_BRANCH_REFUSED' },
  )
  await waitFor('cancel')
})

test('a repeated try that returns the result of its barrier succeeds', async () => {
  const ignore = (): void => {}
  const tries = [
    (_: Seat, step: TccStep) => once(step, ignore),
    async (_: Seat, step: TccStep) => await once(step, ignore),
  ]
  const results: unknown[] = []
  for (const [index, attempt] of tries.entries()) {
    const name = `repeated ${index}`
    const action = tcc(shop, { name, remote: true, try: attempt, confirm: ignore, cancel: ignore })
    const caller = { xid: '127.0.0.1:1:1', branchId: `${index + 1}`, actionName: name }
    const send = () => action.tryFor({ ...caller, actionContext: seat }, seat)
    results.push([await send(), await send()])
  }
  assert.deepEqual(results, [
    [true, true],
    [true, undefined],
  ])
})
