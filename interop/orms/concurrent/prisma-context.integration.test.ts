// Needs its own process: it registers an instrumentation of Prisma in the global object.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { PrismaPg } from '@prisma/adapter-pg'
import type pg from 'pg'
import { atPrisma } from '@settee/at/orm'
import { retryOnLockConflict } from '@settee/at/postgres'
import { currentContext } from '@settee/kit/internal'
import { createPrisma, type GeneratedClient } from '../prisma-client.ts'
import { withOwnTracer } from './prisma.ts'
import { createSetup, openPgPool, type Setup } from './setup.ts'

type Fate = 'commits' | 'rolls back' | 'is outside'

const stack = new AsyncDisposableStack()
const tracingKeys = ['V7_PRISMA_INSTRUMENTATION', 'PRISMA_INSTRUMENTATION']
const earlySpans = instrument()
const clients = {} as Record<'with' | 'without', GeneratedClient>
let setup: Setup
let pool: pg.Pool

before(async () => {
  setup = await createSetup(stack, 'postgres', 'AT')
  pool = openPgPool(setup)
  clients.without = await createPrisma('postgresql', new PrismaPg(pool))
  const client = withOwnTracer(await createPrisma('postgresql', new PrismaPg(pool)))
  clients.with = atPrisma(client.$extends({}))
})
after(() => stack.disposeAsync())

/** Registers a tracer as `@prisma/instrumentation` does, and returns the names of its spans. */
function instrument(): string[] {
  const names: string[] = []
  const tracer = {
    isEnabled: () => true,
    getTraceParent: () => '00-10-10-00',
    getActiveContext: () => undefined,
    runInChildSpan(span: string | { name: string }, run: () => unknown) {
      names.push(typeof span === 'string' ? span : span.name)
      return run()
    },
  }
  for (const key of tracingKeys)
    Reflect.set(globalThis, key, Object.fromEntries([['helper', tracer]]))
  return names
}

/** Starts the calls in one tick, in the given order. */
async function runTogether(...calls: [Fate, () => PromiseLike<unknown>][]): Promise<void> {
  const starts = calls.map(() => Promise.withResolvers<void>())
  let begunCount = 0
  const requests = calls.map(([fate, call], index) => {
    const work = async (): Promise<void> => {
      if (++begunCount === calls.length) setImmediate(() => starts.map((one) => one.resolve()))
      await starts[index]!.promise
      await call()
      if (fate === 'rolls back') throw new RangeError('declined')
    }
    const request = fate === 'is outside' ? work() : setup.tx.run({ name: 'request' }, work)
    return fate === 'rolls back' ? assert.rejects(request, RangeError) : request
  })
  await Promise.all(requests)
  await setup.untilAllEnded()
}

async function takeIds(): Promise<unknown[]> {
  const rows = await setup.database!.query('DELETE FROM entry RETURNING id')
  return rows.map(({ id }) => id)
}

const batchOf = (prisma: GeneratedClient, id: number) => () =>
  prisma.$transaction([prisma.entry.create({ data: { id } })])

async function checkPair(prisma: GeneratedClient, first: Fate, second: Fate): Promise<void> {
  await runTogether([first, batchOf(prisma, 1)], [second, batchOf(prisma, 2)])
  assert.deepEqual(await takeIds(), [first === 'rolls back' ? 2 : 1])
}

test('an instrumentation gets its spans while it is on, and batches stay apart', async () => {
  const check = () => checkPair(clients.without, 'rolls back', 'commits')
  await check()
  assert.ok(earlySpans.splice(0).includes('db_query'))
  const lateSpans = instrument()
  await check()
  assert.ok(lateSpans.splice(0).includes('db_query'))
  for (const key of tracingKeys) assert.ok(Reflect.deleteProperty(globalThis, key))
  await check()
  assert.deepEqual([earlySpans, lateSpans], [[], []])
})

for (const way of ['with', 'without'] as const) {
  test(`${way} atPrisma, a batch is pulled neither into a transaction nor out of one`, async () => {
    await checkPair(clients[way], 'rolls back', 'is outside')
    await checkPair(clients[way], 'is outside', 'rolls back')
  })

  test(`${way} atPrisma, findUnique calls get their rows and capture no batch`, async () => {
    const prisma = clients[way]
    // Prisma merges the calls into one SELECT, but with the filter into one local transaction.
    for (const filter of [{}, { parentId: { gt: 0 } }]) {
      await setup.database!.query('INSERT INTO entry VALUES (1, 1), (2, 1), (3, 1)')
      const find = (id: number) => async () => {
        const found = await prisma.entry.findUnique({ where: { id, ...filter } })
        assert.deepEqual(found, { id, parentId: 1 })
      }
      await runTogether(
        ['rolls back', find(1)],
        ['is outside', find(2)],
        ['commits', find(3)],
        ['commits', batchOf(prisma, 4)],
      )
      assert.deepEqual(new Set(await takeIds()), new Set([1, 2, 3, 4]))
    }
  })

  test(`${way} atPrisma, each batch on a busy row is retried by its own request`, async () => {
    const prisma = clients[way]
    await setup.database!.query('CREATE TABLE stock (id int PRIMARY KEY, sold int)')
    await setup.database!.query('INSERT INTO stock VALUES (1, 0)')
    const sell = (count: number) => () =>
      retryOnLockConflict(() =>
        prisma.$transaction([prisma.$executeRaw`UPDATE stock SET sold = sold + ${count}`]),
      )
    await runTogether(
      ['rolls back', sell(1)],
      ['commits', sell(10)],
      ['is outside', sell(100)],
      ['rolls back', sell(1000)],
    )
    assert.deepEqual(await setup.database!.query('SELECT sold FROM stock'), [{ sold: 110 }])
    await setup.database!.query('DROP TABLE stock')
  })
}

test('atPrisma merges findUnique calls only within a global transaction', async () => {
  const [callers, senders] = [[], []] as [unknown[], unknown[]]
  const record = (): unknown => senders.push(currentContext().xid)
  const findTwo = (): Promise<unknown> => {
    callers.push(currentContext().xid)
    return Promise.all([1, 2].map((id) => clients.with.entry.findUnique({ where: { id } })))
  }
  pool.on('acquire', record)
  await runTogether(['commits', findTwo], ['commits', findTwo], ['is outside', findTwo])
  pool.off('acquire', record)
  assert.equal(senders.length, 3)
  assert.deepEqual(new Set(senders), new Set(callers))
})

test('atPrisma returns its client, and refuses what it does not know', () => {
  const prisma = clients.with
  assert.equal(atPrisma(prisma), prisma)
  for (const other of [undefined, pool, new PrismaPg(pool)])
    assert.throws(() => atPrisma(other as never), { code: 'SETTEE_TX_BAD_OPTION' })
  const changes = [
    { _clientVersion: { value: '6.19.0' } },
    { _requestHandler: { value: undefined } },
    { _requestHandler: { value: { dataloader: { request() {}, options: {} } } } },
  ]
  for (const change of changes) {
    const other = Object.create(clients.without, change as never)
    assert.throws(() => atPrisma(other), { code: 'SETTEE_DRIVER_UNSUPPORTED' })
  }
})
