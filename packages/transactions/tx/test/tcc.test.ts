/** Tests `tcc` against a real coordinator. at/test/barrier tests each call order on every store. */
import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { after, test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { forkNode } from '@settee/test-support/process'
import { barrier, createTx, runWithXid, tcc, type TccStep, type Tx } from '../src/index.ts'
import { BranchType, defineBranch } from '../src/resource.ts'
import { createTxServer } from '../src/server.ts'

const server = createTxServer({ port: 0, journal: createMemoryJournal(), onFailed: assert.ifError })
await server.start()
const { address } = server
const shop = createTx({ applicationId: 'shop', address })
const bank = createTx({ applicationId: 'bank', address })
after(() => Promise.all([shop.close(), bank.close()]).then(() => server.stop()))

const once = barrier(new DatabaseSync(':memory:'))
const run = <Result>(work: () => Result) => shop.run({ name: 'purchase' }, work)
const fail = (): never => assert.fail('wanted')
const nothing = (): void => {}
const rolledBack = { code: 'SETTEE_TX_ROLLED_BACK', message: /has not succeeded/ }

/** An action that reports how it ended. */
function open(
  tx: Tx,
  attempt: (step: TccStep, context: object) => unknown = nothing,
  name: string = crypto.randomUUID(),
) {
  const { promise: ended, resolve } = Promise.withResolvers<{
    by: string
    context: object
    step: TccStep
  }>()
  const act = tcc(tx, {
    name,
    try: (context, step) => attempt(step, context),
    confirm: (context, step) => resolve({ by: 'confirm', context, step }),
    cancel: (context, step) => resolve({ by: 'cancel', context, step }),
  })
  return { act, ended }
}

for (const [where, tx] of Object.entries({ 'beside the manager': shop, elsewhere: bank })) {
  test(`a try ${where} has context and id of its confirm, and no transaction`, async () => {
    const { act, ended } = open(tx, (step, context) => [
      step.id,
      step.idempotencyKey,
      context,
      tx.currentXid(),
    ])
    const result = await run(() => act({ third: 1 / 3, large: 2 ** 70 }))
    const { by, context, step } = await ended
    assert.deepEqual(context, { third: 1 / 3, large: 2 ** 70 })
    assert.deepEqual([by, result], ['confirm', [step.id, step.confirms, context, undefined]])
    assert.notEqual(step.idempotencyKey, step.confirms)
  })

  test(`a try ${where} whose error is swallowed cancels all, itself too`, async () => {
    const [good, bad] = [open(tx), open(tx, fail)]
    await assert.rejects(
      run(() => good.act({}).then(() => bad.act({ hasCancel: false }).catch(nothing))),
      rolledBack,
    )
    assert.deepEqual([(await good.ended).by, (await bad.ended).by], ['cancel', 'cancel'])
  })
}

test('a kill between two sources: no commit, and only the first is undone', async (t) => {
  const folder = createTemporaryFolder(t)
  const file = `${folder}/first.db`
  const script = new URL('./tcc-process.ts', import.meta.url)
  await assert.rejects(
    run(() => forkNode(t, [script, address, shop.currentXid()!, file]).ended),
    rolledBack,
  )
  const { by, step } = await open(bank, fail, 'dies').ended
  using first = new DatabaseSync(file)
  assert.deepEqual([by, await barrier(first)(step, nothing)], ['cancel', true])
  // This process has other code than the killed one, so it cannot be sure that the rest is empty.
  await assert.rejects(once(step, fail), /found no record/)
})

test('a step fails when a barrier call fails, even one that it does not await', async () => {
  const attempt = (work: (step: TccStep) => unknown) => run(() => open(shop, work).act({}))
  await assert.rejects(
    attempt((step) => void once(step, fail)),
    /wanted/,
  )
  await assert.rejects(
    attempt((step) => once(step, fail).catch(nothing)),
    /wanted/,
  )
  await assert.rejects(
    attempt((step) => once(step, nothing).then(() => once(step, nothing))),
    /twice/,
  )
  assert.equal(await attempt((step) => once(step, fail).catch(() => once(step, nothing))), true)
})

test('the context of a Java try keeps all digits, and a barrier refuses it without a fence', async () => {
  const { ended } = open(bank, fail, 'java')
  const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown }
  const actionContext = {
    'sys::prepare': 'hold',
    id: rawJSON('9007199254740993'),
    sum: rawJSON('1.50'),
  }
  const branch = { branchType: BranchType.TCC, resourceId: 'java', actionContext }
  const locks = { lockKeys: '', lockWaitMs: 0, holdsRowLocks: false }
  await assert.rejects(
    run(() =>
      bank.resources.port
        .registerBranch({ xid: shop.currentXid()!, ...branch, ...locks })
        .then(fail),
    ),
    /wanted/,
  )
  const { context, step } = await ended
  assert.deepEqual(context, { id: '9007199254740993', sum: 1.5 })
  await assert.rejects(once(step, fail), /set useTCCFence/)
})

test('mistakes are refused', async () => {
  const { promise, resolve } = Promise.withResolvers<void>()
  const { act } = open(shop, () => promise)
  const badOption = { code: 'SETTEE_TX_BAD_OPTION' }
  await assert.rejects(act({}), { code: 'SETTEE_TX_PROPAGATION' })
  await assert.rejects(run(() => void act({})).finally(resolve), { code: 'SETTEE_TX_NOT_AWAITED' })
  for (const context of [[], { useTCCFence: true }, undefined as never])
    await assert.rejects(
      run(() => act(context)),
      badOption,
    )
  assert.throws(() => tcc(shop, { name: 'half', try: fail, confirm: fail } as never), badOption)
  const mistyped = { name: 'mistyped', try: fail, confirm: fail, cancel: fail, fense: true }
  assert.throws(() => tcc(shop, mistyped), { ...badOption, message: /fense/ })
})

test('a context that JSON would change is refused before its try', async () => {
  const { act } = open(shop)
  class Money {
    readonly #cents = 500
    get cents(): number {
      return this.#cents
    }
  }
  const join = defineBranch(shop, { name: 'plain', confirm: nothing })
  const amounts = new WeakMap<object, number>()
  class Compiled {
    get cents(): number | undefined {
      return amounts.get(this)
    }
  }
  class Euros extends Money {
    readonly currency = 'EUR'
  }
  const hidden = Object.assign(new (class {})(), { [Symbol('cents')]: 500 })
  const cycle: unknown[] = []
  cycle.push(cycle)
  await assert.rejects(
    run(() => join({ cycle })),
    /contains itself/,
  )
  for (const sum of [new Date(0), Buffer.of(1), { toJSON: () => 1 }]) {
    await assert.rejects(
      run(() => act({ sum })),
      /context\.sum would arrive as/,
    )
  }
  const builtIn = [new Date(Number.NaN), new Map([[1, 2]]), Number.NaN, 1n, () => 1]
  for (const sum of [...builtIn, new Money(), new Euros(), new Compiled(), hidden]) {
    for (const enter of [act, join]) {
      await assert.rejects(
        run(() => enter({ lines: [{ sum }] })),
        { code: 'SETTEE_TX_BAD_OPTION', message: /context\.lines\[0\]\.sum/ },
      )
    }
  }
})

test('changes that a try makes to its context do not reach confirm or cancel', async () => {
  const { act, ended } = open(bank, (_, context) => (context as { seats: string[] }).seats.pop())
  await run(() => act({ seats: ['12A'] }))
  assert.deepEqual((await ended).context, { seats: ['12A'] })
})

test('a barrier within itself is refused, and does not wait for itself', async () => {
  const { act } = open(shop, (step) => once(step, () => once(step, nothing)))
  await assert.rejects(
    run(() => act({})),
    /twice/,
  )
})

test("only with fence is the record in Seata's table; a confirm without its try leaves none", async () => {
  for (const [table, option] of Object.entries({
    tcc_fence_log: { fence: true },
    settee_barrier: {},
  })) {
    using database = new DatabaseSync(':memory:')
    const own = barrier(database)
    const act = tcc(shop, {
      name: table,
      try: (_, step) => own(step, nothing),
      confirm: nothing,
      cancel: nothing,
      ...option,
    })
    await run(() => act({}))
    await assert.rejects(own({ idempotencyKey: 'b', confirms: 'a' }, fail), /no record of its try/)
    assert.equal(database.prepare(`SELECT * FROM ${table}`).all().length, 1)
  }
  assert.throws(() => tcc(shop, { fenced: true } as never), /tcc\(\)/)
})

test('an instance arrives as its public fields, and defineBranch takes what toJSON gives', async () => {
  class Price {
    readonly cents = 500
    readonly double = (): number => 2 * this.cents
    get text(): string {
      return `#${this.#digits()}`
    }
    #digits(): string {
      return String(this.cents)
    }
  }
  const confirmed = [Promise.withResolvers<unknown>(), Promise.withResolvers<unknown>()] as const
  const confirm = (context: object): void => confirmed[0].resolve(context)
  const act = tcc(shop, { name: 'priced', try: nothing, confirm, cancel: nothing })
  const join = defineBranch(shop, { name: 'dated', confirm: confirmed[1].resolve })
  await run(async () => {
    await act(new Price())
    await join({ prices: [new Price(), undefined], at: new Date(0) })
  })
  assert.deepEqual(await Promise.all(confirmed.map(({ promise }) => promise)), [
    { cents: 500 },
    { prices: [{ cents: 500 }, null], at: '1970-01-01T00:00:00.000Z' },
  ])
})

for (const [where, tx] of Object.entries({ 'beside the manager': shop, elsewhere: bank })) {
  test(`a try ${where} that returns false rejects, and is cancelled even if that is caught`, async () => {
    const { act, ended } = open(tx, () => false)
    const work = () => assert.rejects(act({}), { code: 'SETTEE_TX_BRANCH_REFUSED' })
    await assert.rejects(run(work), rolledBack)
    assert.equal((await ended).by, 'cancel')
  })
}

test('a cancel without a record waits if its try ran before the barrier was added', async (t) => {
  const { promise: failure, resolve } = Promise.withResolvers<unknown>()
  const start = () => createTx({ applicationId: 'deployed', address })
  const [before, afterwards, rolledBackTo] = [start(), start(), start()]
  t.after(() => Promise.all([afterwards.close(), rolledBackTo.close()]))
  const cancelled = Promise.withResolvers<void>()
  const earlier = { name: 'seat', try: nothing, confirm: fail, cancel: () => cancelled.resolve() }
  const guarded = (_: object, step: TccStep) => once(step, fail).catch(resolve)
  const xid = await shop.begin({ name: 'trip' })
  await runWithXid(xid, () => tcc(before, earlier)({}))
  await before.close()
  tcc(afterwards, { name: 'seat', try: guarded, confirm: guarded, cancel: guarded })
  await shop.rollback(xid)
  assert.match(String(await failure), /found no record in its barrier/)
  await afterwards.close()
  tcc(rolledBackTo, earlier)
  await cancelled.promise
})
