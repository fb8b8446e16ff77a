// Needs its own process: no Prisma client may have called Settee's tracing hook.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PrismaPg } from '@prisma/adapter-pg'
import pg from 'pg'
import { atPrisma } from '@settee/at/orm'
import { outsideTransactions } from '@settee/tx'
import { createPrisma } from '../prisma-client.ts'
import { openPrisma, withOwnTracer } from './prisma.ts'
import { createSetup, loginOf } from './setup.ts'

const refusal = { code: 'SETTEE_TX_BAD_OPTION', message: /atPrisma/ }

for (const [dialect, mode] of [
  ['postgres', 'AT'],
  ['postgres', 'XA'],
  ['mysql', 'AT'],
]) {
  test(`${dialect}, ${mode}: a client that the hook does not reach needs atPrisma`, async () => {
    await using stack = new AsyncDisposableStack()
    const setup = await createSetup(stack, dialect, mode)
    const prisma = withOwnTracer(await openPrisma(setup))
    const create = (id, db = prisma) => db.entry.create({ data: { id } })
    const run = (work) => setup.tx.run({ name: 'request' }, async () => work())
    await create(1)
    await assert.rejects(
      run(() => create(2)),
      refusal,
    )
    await assert.rejects(
      run(() => prisma.$transaction([create(3)])),
      refusal,
    )
    await assert.rejects(
      run(() => prisma.$transaction((db) => create(4, db))),
      refusal,
    )
    atPrisma(prisma)
    await run(() => create(5))
    await setup.untilAllEnded()
    const rows = await prisma.entry.findMany({ orderBy: { id: 'asc' } })
    assert.deepEqual(
      rows.map(({ id }) => id),
      [1, 5],
    )
  })
}

test('a client whose pool stays outside transactions needs no atPrisma', async () => {
  await using stack = new AsyncDisposableStack()
  const setup = await createSetup(stack, 'postgres', 'AT')
  const pool = stack.adopt(outsideTransactions(new pg.Pool(loginOf(setup))), (one) => one.end())
  const prisma = withOwnTracer(await createPrisma('postgresql', new PrismaPg(pool)))
  stack.defer(() => prisma.$disconnect())
  await setup.tx.run({ name: 'request' }, async () => prisma.entry.create({ data: { id: 1 } }))
})

test('a client that reaches the hook may begin with an interactive transaction', async () => {
  await using stack = new AsyncDisposableStack()
  const setup = await createSetup(stack, 'postgres', 'AT')
  const prisma = await openPrisma(setup)
  await setup.tx.run({ name: 'request' }, () =>
    prisma.$transaction((db) => db.entry.create({ data: { id: 1 } })),
  )
  await setup.untilAllEnded()
})
