/**
 * One seed: six clients and a migration run on fresh rows while a fault happens, and then their
 * history is checked. The seed draws the fault and each client's operations, but not their timing.
 */
import { createSeededRandom, messageOf, sleep, type Random } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { drawOperation, isDuplicate } from './clients.ts'
import { check, checkHistory, openingBalance, owners, Violation } from './history.ts'
import type { FinalState, History } from './history.ts'
import type { Client, Site, Victim } from './site.ts'

export interface SeedReport {
  readonly fault: string
  readonly history: History
}

const clientCount = 6
/** The operations that must succeed before the fault, and again after it. */
const operationsPerPhase = 12
const victims = [
  undefined,
  undefined,
  undefined,
  'proxy',
  'proxy',
  'proxy',
  'coordinator',
  'coordinator',
  'coordinator',
  'shard',
] as const

export async function runSeed(site: Site, seed: number): Promise<SeedReport> {
  const random = createSeededRandom(seed)
  const victim: Victim | undefined = victims[random.below(victims.length)]
  const [which, moves, delayMs] = [random.below(2), random.below(10) === 0, random.below(400)]
  await reset(site)
  const [change, expectedColumns] =
    (await readColumns(site))[0] === 'owner'
      ? ['ADD COLUMN added int', 'owner,added']
      : ['DROP COLUMN added', 'owner']
  const history: History = { transfers: [], payments: [], notes: [], views: [] }
  const run = { isOpen: true, successCount: 0, lastFailure: '' }
  const working = Promise.all(
    Array.from({ length: clientCount }, (_, index) =>
      work(site, index % 3, createSeededRandom(random.u32()), history, run),
    ),
  )
  const advance = (): Promise<unknown> => {
    const goal = run.successCount + operationsPerPhase
    const advancing = until(() => run.successCount >= goal || !run.isOpen).catch(() => {
      throw new Violation('progress', run.lastFailure)
    })
    return Promise.race([advancing, working])
  }
  try {
    await advance()
    const killing = sleep(moves ? delayMs : delayMs % 30).then(
      () => victim && site.kill(victim, which),
    )
    await Promise.race([
      Promise.all([killing, migrate(site, random, change), moves && site.move()]),
      working,
    ])
    await advance()
  } finally {
    run.isOpen = false
    await working
  }
  site.checkAlive()
  checkHistory(history, await readFinalState(site, expectedColumns))
  await checkOtherDatabase(site)
  return { fault: `${victim ?? 'no kill'}${moves ? ' during a move' : ''}`, history }
}

async function work(
  site: Site,
  route: number,
  random: Random,
  history: History,
  run: { isOpen: boolean; successCount: number; lastFailure: string },
): Promise<void> {
  let client: Client | undefined
  try {
    for (let isFirst = true; run.isOpen; isFirst = false) {
      try {
        client ??= await site.connect(route)
        await drawOperation(random, isFirst)({ kind: site.cluster.kind, client, random, history })
        run.successCount++
      } catch (error) {
        if (error instanceof Violation || error instanceof TypeError) throw error
        run.lastFailure = messageOf(error)
        await client?.query('ROLLBACK').catch(() => {
          client?.end()
          client = undefined
        })
        if (!isDuplicate(error)) await sleep(40)
      }
      // While a process restarts, the others need the processor more than the clients do.
      if (run.successCount > 5 * operationsPerPhase) await sleep(60)
    }
  } finally {
    client?.end()
  }
}

/** Runs statements until they succeed, on a new connection after each failure. */
async function insist(
  site: Site,
  route: number,
  use: (client: Client) => Promise<unknown>,
): Promise<void> {
  let lastFailure = ''
  const attempt = async (): Promise<boolean> => {
    const client = await site.connect(route)
    await use(client).finally(() => client.end())
    return true
  }
  await until(() =>
    attempt().catch((error: unknown) => void (lastFailure = messageOf(error))),
  ).catch(() => {
    throw new Violation('schema change', `a statement keeps failing: ${lastFailure}`)
  })
}

/** As a migration tool does, it repeats a change that has failed, unless the change says it is done. */
async function migrate(site: Site, random: Random, change: string): Promise<void> {
  const isDone = (error: unknown): boolean => {
    const { code, errno } = error as { code?: string; errno?: number }
    return ['42701', '42703'].includes(code!) || [1060, 1091].includes(errno!)
  }
  await insist(site, random.below(3), (client) =>
    client.query(`ALTER TABLE note ${change}`).catch((error: unknown) => {
      if (!isDone(error)) throw error
    }),
  )
}

async function reset(site: Site): Promise<void> {
  const balances = owners.map((owner) => `(${owner}, ${openingBalance})`).join()
  await insist(site, 2, async (client) => {
    await client.query('BEGIN')
    for (const table of ['account', 'entry', 'payment', 'credit', 'note'])
      await client.query(`DELETE FROM ${table}`)
    await client.query(`INSERT INTO account VALUES ${balances}`)
    await client.query('INSERT INTO credit VALUES (1, 50), (101, 50)')
    await client.query('COMMIT')
  })
}

async function readColumns({ cluster: { kind, urls, runQuery } }: Site): Promise<string[]> {
  const sql = `SELECT column_name AS name FROM information_schema.columns WHERE table_name = 'note'
    AND table_schema = ${kind === 'mysql' ? 'DATABASE()' : "'public'"} ORDER BY ordinal_position`
  const lists = await Promise.all(Object.values(urls).map((url) => runQuery(url, sql)))
  return lists.map((rows) => rows.map(({ name }) => name).join())
}

/** Reads the shards directly, when no branch is prepared any more. */
async function readFinalState(site: Site, expectedColumns: string): Promise<FinalState> {
  const { kind, urls, servers, runQuery } = site.cluster
  const ask = async (all: readonly string[], sql: string): Promise<never[]> =>
    (await Promise.all(all.map((url) => runQuery(url, sql))))
      .flat()
      .map((row) => Object.values(row) as never)
  const prepared = kind === 'mysql' ? 'XA RECOVER' : 'SELECT gid FROM pg_prepared_xacts'
  const serverUrls = servers.map(({ url }) => url)
  await until(async () => (await ask(serverUrls, prepared)).length === 0).catch(() => {
    throw new Violation('progress', 'a branch stays prepared')
  })
  const [allUrls, beganAt] = [Object.values(urls), performance.now()]
  const balances = await ask(site.movingUrls, 'SELECT owner, money FROM account')
  const entries = await ask(site.movingUrls, 'SELECT owner, transfer, amount FROM entry')
  const total = (rows: readonly number[][]): number =>
    rows.reduce((sum, row) => sum + row.at(-1)!, 0)
  return {
    view: {
      description: 'the audit',
      beganAt,
      endedAt: Infinity,
      owners,
      entries,
      balances,
      totals: [total(balances)],
    },
    payments: await ask(site.movingUrls, 'SELECT id, reference FROM payment'),
    notes: (await ask(allUrls, 'SELECT owner FROM note')).flat(),
    credit: total(await ask(allUrls, 'SELECT money FROM credit')),
    columns: await readColumns(site),
    expectedColumns,
  }
}

/** Django's test runner logs in to its own database, and empties the tables that it finds. */
async function checkOtherDatabase(site: Site): Promise<void> {
  const client = await site.connect(0, 'test_db0').catch(() => undefined)
  const rows = await client?.query('SELECT owner FROM credit').catch(() => [])
  client?.end()
  check(!rows?.length, 'login', 'a login to another database reads the real rows')
}
