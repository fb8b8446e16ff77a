/** Prisma's ways to write, with and without `atPrisma`. */
import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { PrismaMariaDb } from '@prisma/adapter-mariadb'
import { PrismaPg } from '@prisma/adapter-pg'
import { atPrisma } from '@settee/at/orm'
import { createPrisma, type GeneratedClient } from '../prisma-client.ts'
import { describeLibrary, twice, type Library, type OpenLibrary } from './library.ts'
import { loginOf, openMariadbPool, openPgPool, type Setup } from './setup.ts'

export async function openPrisma(setup: Setup): Promise<GeneratedClient> {
  const { database } = loginOf(setup)
  const prisma = await (setup.dialect === 'postgres'
    ? createPrisma('postgresql', new PrismaPg(openPgPool(setup)))
    : createPrisma('mysql', new PrismaMariaDb(openMariadbPool(setup), { database })))
  setup.stack.defer(() => prisma.$disconnect())
  return prisma
}

/** Gives a client a tracer of its own, so that Settee's global hook does not protect it. */
export function withOwnTracer(prisma: GeneratedClient): GeneratedClient {
  const tracer = {
    getTraceParent: () => '00-10-10-00',
    getActiveContext: () => undefined,
    runInChildSpan: (_: unknown, run: () => unknown) => run(),
  }
  Reflect.set(prisma, '_tracingHelper', tracer)
  return prisma
}

const create = (db: GeneratedClient, id: number) => db.entry.create({ data: { id } })
const raw = (db: GeneratedClient, id: number) =>
  db.$executeRaw`INSERT INTO entry (id) VALUES (${id})`

function describePrisma(prisma: GeneratedClient): OpenLibrary {
  const extended = prisma.$extends({
    query: {
      async $allOperations({ args, query }: { args: object; query: (args: object) => unknown }) {
        await nextTurn()
        return query(args)
      },
    },
  })
  return describeLibrary<GeneratedClient>({
    db: prisma,
    writes: {
      create: twice(create),
      'raw statements': twice(raw),
      createMany: (db, id) => db.entry.createMany({ data: [{ id }, { id: id + 1 }] }),
      'a nested write': (db, id) =>
        db.entry.create({ data: { id, children: { create: { id: id + 1 } } } }),
      async 'parallel findUnique and create'(db, id) {
        const ids = [id, id + 1]
        const found = ids.map((one) => db.entry.findUnique({ where: { id: one } }))
        assert.deepEqual(await Promise.all(found), [null, null])
        await Promise.all(ids.map((one) => create(db, one)))
      },
    },
    standaloneWrites: {
      'batches of one': twice((db, id) => db.$transaction([create(db, id)])),
      'a batch with an update and a delete': (db, id) =>
        db.$transaction([
          db.entry.createMany({ data: [{ id }, { id: id + 1 }, { id: id + 2 }] }),
          db.entry.update({ where: { id: id + 1 }, data: { parentId: id } }),
          db.entry.delete({ where: { id: id + 2 } }),
        ]),
      'a raw batch with an isolation level': (db, id) =>
        db.$transaction([raw(db, id), raw(db, id + 1)], { isolationLevel: 'RepeatableRead' }),
      'a batch of an extended client': (_, id) =>
        extended.$transaction([create(extended, id), raw(extended, id + 1)]),
    },
    transactions: {
      'an interactive transaction': (run) => prisma.$transaction(run),
      'a transaction of an extended client': (run) => extended.$transaction(run),
    },
    nest: (local, run) => local.$transaction(run),
    rowsOf: (local, text) => local.$queryRawUnsafe(text),
  })
}

/** Prisma's adapter for MySQL uses the driver `mariadb`, which has no XA mode. */
const modes: Library['modes'] = { postgres: ['AT', 'XA'], mysql: ['AT'] }

export const prismaClients: readonly Library[] = [
  {
    name: 'Prisma in atPrisma',
    modes,
    open: async (setup) => describePrisma(atPrisma(withOwnTracer(await openPrisma(setup)))),
  },
  {
    name: 'Prisma without atPrisma',
    modes,
    open: async (setup) => describePrisma(await openPrisma(setup)),
  },
]
