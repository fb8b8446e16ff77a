/** Prisma 7 with its driver adapters. */
import { PrismaMariaDb } from '@prisma/adapter-mariadb'
import { PrismaPg } from '@prisma/adapter-pg'
import mariadb from 'mariadb'
import { at as atMysql } from '@settee/at/mysql'
import { atPrisma } from '@settee/at/orm'
import type { BusyOrm } from './busy-row.ts'
import { createPrisma, type GeneratedClient } from './prisma-client.ts'
import { testOrm, type OpenOrm } from './scenario.ts'

async function openPrisma(provider: 'postgresql' | 'mysql', adapter: object): Promise<OpenOrm> {
  const prisma = atPrisma(await createPrisma(provider, adapter))
  return {
    local: {
      dialect: provider === 'mysql' ? 'mysql' : 'postgres',
      transaction: (run) => prisma.$transaction(run),
      rowsOf: (local, text) => local.$queryRawUnsafe(text),
      add: (local, amount) =>
        local.account.update({ where: { owner: 'Ann' }, data: { money: { increment: amount } } }),
    } satisfies BusyOrm<GeneratedClient>,
    statements: {
      insert: (data) => prisma.account.create({ data }),
      others: (value) => [
        [() => prisma.account.create({ data: { owner: value } }), /`money` is missing/],
        [() => prisma.$queryRawUnsafe(`SELECT '${value}'`), /syntax/],
      ],
    },
    change: () =>
      prisma.$transaction(async (local) => {
        await local.account.create({ data: { owner: 'Cy', money: '30.10' } })
        await local.account.createMany({ data: [{ owner: 'Di', money: '40.20', note: 'new' }] })
        await local.account.update({
          where: { owner: 'Ann' },
          data: { money: { increment: '1.05' } },
        })
        await local.account.delete({ where: { owner: 'Bo' } })
      }),
    close: () => prisma.$disconnect(),
  }
}

testOrm('Prisma', {
  async postgres(access) {
    const pool = access.pool()
    const orm = await openPrisma('postgresql', new PrismaPg(pool))
    return { ...orm, close: () => orm.close().then(() => pool.end()) }
  },
  async mariadbDriver(
    { tx, options: given },
    { host, port, user, password, name: database, jdbcUrl },
  ) {
    // A pool of this driver does not tell where it goes.
    const options = { ...given, resourceId: jdbcUrl, database }
    const pool = atMysql(tx, mariadb.createPool({ host, port, user, password, database }), options)
    const orm = await openPrisma('mysql', new PrismaMariaDb(pool, { database }))
    return { ...orm, close: () => orm.close().then(() => pool.end()) }
  },
})
