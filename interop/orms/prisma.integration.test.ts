// covers: interop drivers
/**
 * Prisma 7 with its driver adapters. Its command line wants a schema engine, which it would
 * download; generating a client needs none, so that any program stands in for it.
 */
import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import { PrismaMariaDb } from '@prisma/adapter-mariadb'
import { PrismaPg } from '@prisma/adapter-pg'
import mariadb from 'mariadb'
import { at as atMysql } from '@settee/at/mysql'
import type { BusyOrm } from './busy-row.ts'
import { testOrm, type OpenOrm } from './scenario.ts'

/** What the tests use of a generated client. */
interface GeneratedClient {
  $transaction<Result>(work: (local: GeneratedClient) => Promise<Result>): Promise<Result>
  $queryRawUnsafe(text: string): Promise<unknown>
  $disconnect(): Promise<void>
  readonly account: Record<
    'create' | 'createMany' | 'update' | 'delete',
    (call: object) => Promise<unknown>
  >
}

const require = createRequire(import.meta.url)
const generated = new Set<string>()

async function generate(provider: string): Promise<void> {
  await promisify(execFile)(
    process.execPath,
    [require.resolve('prisma/build/index.js'), 'generate', '--schema', `prisma/${provider}.prisma`],
    {
      cwd: import.meta.dirname,
      env: { ...process.env, NODE_OPTIONS: '', PRISMA_SCHEMA_ENGINE_BINARY: '/bin/true' },
    },
  )
  generated.add(provider)
}

async function openPrisma(provider: 'postgresql' | 'mysql', adapter: object): Promise<OpenOrm> {
  if (!generated.has(provider)) await generate(provider)
  const { PrismaClient } = require(`./generated/${provider}`) as {
    PrismaClient: new (options: object) => GeneratedClient
  }
  // Its own limits of 2 and 5 s are too short for a busy machine.
  const transactionOptions = { maxWait: 60_000, timeout: 60_000 }
  const prisma = new PrismaClient({ adapter, transactionOptions })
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
