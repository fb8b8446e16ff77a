/** Writes of ORMs that would escape a global transaction or a barrier, or that never start. */
import assert from 'node:assert/strict'
import { after, suite, test } from 'node:test'
import { PrismaPg } from '@prisma/adapter-pg'
import { sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable } from 'drizzle-orm/pg-core'
import knex, { type Knex } from 'knex'
import pg from 'pg'
import { Sequelize } from 'sequelize'
import { DataSource, type EntityManager } from 'typeorm'
import { atPrisma } from '@settee/at/orm'
import { barrier, outsideTransactions } from '@settee/tx'
import { createPrisma, type GeneratedClient } from '../prisma-client.ts'
import { insertText } from './library.ts'
import { createSetup, loginOf, openPgPool } from './setup.ts'

const stack = new AsyncDisposableStack()
const setup = await createSetup(stack, 'postgres', 'AT')
after(() => stack.disposeAsync())
const login = loginOf(setup)
const pool = openPgPool(setup)
const run = (work: () => unknown) => setup.tx.run({ name: 'request' }, work)
const isStored = async (id: number) =>
  (await pool.query('SELECT FROM entry WHERE id = $1', [id])).rowCount === 1
const openPrisma = async (source: pg.Pool | pg.PoolConfig) =>
  setup.stack.adopt(await createPrisma('postgresql', new PrismaPg(source)), (one) =>
    one.$disconnect(),
  )
const openTypeorm = async (driver: object) =>
  setup.stack.adopt(
    await new DataSource({ ...login, type: 'postgres', username: login.user, driver }).initialize(),
    (one) => one.destroy(),
  )
const openKnex = (config: Knex.Config) =>
  setup.stack.adopt(knex({ client: 'pg', ...config }), (one) => one.destroy())
const [ownPrisma, prisma, unboundPrisma, typeorm, declaredTypeorm] = [
  await openPrisma(login),
  atPrisma(await openPrisma(pool)),
  await openPrisma(pool),
  await openTypeorm(pg),
  await openTypeorm(outsideTransactions(pg)),
]
const entry = pgTable('entry', { id: integer().primaryKey() })
const db = drizzle({ client: pool })
const builder = openKnex({ connectionPool: pool })
let lastId = 0

suite('an ORM with its own pool', () => {
  const ownKnex = openKnex({ connection: login })
  const sequelize = new Sequelize({
    ...login,
    dialect: 'postgres',
    username: login.user,
    logging: false,
  })
  setup.stack.defer(() => sequelize.close())
  const writes: Record<string, (id: number) => PromiseLike<unknown>> = {
    Prisma: (id) => ownPrisma.entry.create({ data: { id } }),
    "Prisma's batch": (id) => ownPrisma.$transaction([ownPrisma.entry.create({ data: { id } })]),
    TypeORM: (id) => typeorm.transaction((manager) => manager.query(insertText(id))),
    Knex: (id) => ownKnex('entry').insert({ id }),
    Sequelize: (id) => sequelize.query(insertText(id)),
  }
  for (const [name, write] of Object.entries(writes)) {
    test(`${name} is refused in a transaction, and not beside it`, async () => {
      const [inside, outside] = [++lastId, ++lastId]
      await run(() =>
        Promise.all([
          assert.rejects(async () => write(inside), /unwrapped/),
          setup.tx.outside(() => write(outside)),
        ]),
      )
      assert.deepEqual([await isStored(inside), await isStored(outside)], [false, true])
    })
  }

  test('a declared driver writes', async () => {
    await run(() => declaredTypeorm.query(insertText(++lastId)))
    assert.ok(await isStored(lastId))
  })

  test('atPrisma refuses it', () => {
    assert.throws(() => atPrisma(ownPrisma), /opens its own pool/)
  })
})

suite('a lazy write', () => {
  type Build = (id: number) => PromiseLike<unknown>
  const extended = prisma.$extends({})
  const fluent = (client: GeneratedClient, id: number) =>
    (
      client.entry.create({ data: { id } }) as unknown as { children(): Promise<unknown> }
    ).children()
  const builds: Record<string, Build> = {
    Drizzle: (id) => db.insert(entry).values({ id }),
    "Drizzle's execute": (id) => db.execute(sql.raw(insertText(id))),
    Knex: (id) => builder('entry').insert({ id }),
    "Knex's raw": (id) => builder.raw(insertText(id)),
    Prisma: (id) => prisma.entry.create({ data: { id } }),
    'an extended Prisma': (id) => extended.entry.create({ data: { id } }),
    "Prisma's fluent API": (id) => fluent(prisma, id),
    "Prisma's raw": (id) => prisma.$executeRaw`INSERT INTO entry (id) VALUES (${id})`,
  }
  const neverStarted = { code: 'SETTEE_TX_NOT_AWAITED', message: /never started/ }
  for (const [name, build] of Object.entries(builds)) {
    test(`of ${name} must start`, async () => {
      await assert.rejects(
        run(() => void build(++lastId)),
        neverStarted,
      )
      await run(() => build(++lastId))
      assert.ok(await isStored(lastId))
    })
  }

  test("in a barrier on Prisma's interactive transaction must start", async () => {
    const once = barrier<GeneratedClient>({
      dialect: 'postgres',
      transaction: (work) => prisma.$transaction(work),
      rowsOf: (local, sql) => local.$queryRawUnsafe(sql),
    })
    const create = (local: GeneratedClient) => local.entry.create({ data: { id: ++lastId } })
    await assert.rejects(
      once('k', (local) => void create(local)),
      neverStarted,
    )
    assert.ok((await once('k', create)) && (await isStored(lastId)))
  })

  test("in Prisma's interactive transaction must start", async () => {
    const create = (local: GeneratedClient) => local.entry.create({ data: { id: ++lastId } })
    await assert.rejects(
      run(() => prisma.$transaction(async (local) => void create(local))),
      neverStarted,
    )
    await run(() =>
      prisma.$transaction(async (local) => [await create(local), await fluent(local, ++lastId)]),
    )
    assert.ok(await isStored(lastId))
  })

  test('may be batched or only compiled, and a read may be dropped', async () => {
    await run(async () => {
      await prisma.$transaction([prisma.entry.create({ data: { id: ++lastId } })])
      db.delete(entry).toSQL()
      builder('entry').delete().toSQL()
      void db.select().from(entry)
      void builder('entry')
      void prisma.entry.findUnique({ where: { id: 1 } })
    })
    assert.ok(await isStored(lastId))
  })
})

suite("the ORM's root object in a barrier", () => {
  const onceInPrisma = barrier<GeneratedClient>({
    dialect: 'postgres',
    transaction: (work) => unboundPrisma.$transaction(work),
    rowsOf: (local, text) => local.$queryRawUnsafe(text),
  })

  test("of Prisma uses the barrier's transaction, and other requests do not", async () => {
    const id = ++lastId
    const find = () => unboundPrisma.entry.findUnique({ where: { id } })
    const hasWritten = Promise.withResolvers<void>()
    const readBeside = hasWritten.promise.then(find)
    const failing = onceInPrisma('prisma', async () => {
      await unboundPrisma.entry.create({ data: { id } })
      const readInside = Promise.resolve(find())
      hasWritten.resolve()
      assert.deepEqual(await Promise.all([readInside, readBeside]), [{ id, parentId: null }, null])
      throw new RangeError('wanted')
    })
    await assert.rejects(failing, RangeError)
    assert.equal(await isStored(id), false)
  })

  test('of TypeORM is refused', async () => {
    const once = barrier<EntityManager>({
      dialect: 'postgres',
      transaction: (work) => typeorm.transaction(work),
      rowsOf: (manager, text) => manager.query(text),
    })
    await assert.rejects(
      once('typeorm', () => typeorm.query(insertText(++lastId))),
      /inside a barrier/,
    )
    await once('typeorm', (manager) => manager.query(insertText(lastId)))
    assert.ok(await isStored(lastId))
  })
})
