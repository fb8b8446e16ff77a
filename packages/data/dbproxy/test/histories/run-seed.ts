/**
 * One seed: six clients and a migration run on fresh rows while a fault happens, and then their
 * history is checked. The seed draws the fault and each client's operations, but not their timing.
 */
import { createSeededRandom, messageOf, sleep, type Random } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { drawOperation, isDuplicate } from './clients.ts'
import { check, checkHistory, openingBalance, owners, Violation } from './history.ts'
import type { FinalState, History } from './history.ts'
import type { Client, Route, Rows, Site, Victim } from './site.ts'

export interface SeedReport {
  readonly fault: string
  readonly history: History
}

const clientCount = 6
/** The operations that must succeed before the fault, and again after it. */
const operationsPerPhase = 12
/** Half of the seeds kill a process. */
const victims = ['proxy', 'proxy', 'coordinator', 'coordinator', 'shard'] as const

export async function runSeed(site: Site, seed: number): Promise<SeedReport> {
  const random = createSeededRandom(seed)
  const victim: Victim | undefined = victims[random.below(2 * victims.length)]
  const [which, moves, delayMs] = [random.below(2), random.below(10) === 0, random.below(150)]
  await reset(site)
  const [change, expectedColumns] =
    (await readColumns(site))[0] === 'owner'
      ? ['ADD COLUMN added int', 'owner,added']
      : ['DROP COLUMN added', 'owner']
  const history: History = { transfers: [], payments: [], notes: [], views: [] }
  const run = { isOpen: true, isWaiting: false, successCount: 0, lastFailure: '' }
  const working = Promise.all(
    Array.from({ length: clientCount }, (_, index) =>
      work(site, index, createSeededRandom(random.u32()), history, run),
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
    const killing = sleep(delayMs).then(() => victim && site.kill(victim, which))
    const changes = [killing, migrate(site, random, change), moves && site.move()]
    // The clients run at full speed until just after the kill.
    const slowing = sleep(delayMs + 20).then(() => (run.isWaiting = true))
    await Promise.race([Promise.all([...changes, slowing]), working])
    run.isWaiting = false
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
  index: number,
  random: Random,
  history: History,
  run: { isOpen: boolean; isWaiting: boolean; successCount: number; lastFailure: string },
): Promise<void> {
  for (let isFirst = true; run.isOpen; isFirst = false) {
    try {
      const operation = drawOperation(random, isFirst)
      await site.use(`client ${index}`, index % 3, (client) =>
        operation({ kind: site.cluster.kind, client, random, history }),
      )
      run.successCount++
    } catch (error) {
      if (error instanceof Violation || error instanceof TypeError) throw error
      run.lastFailure = messageOf(error)
      if (!isDuplicate(error)) await sleep(40)
    }
    // A restart needs the processor more than the clients do.
    for (let waits = random.below(20); waits > 0 && run.isWaiting; waits--) await sleep(40)
  }
}

/** Repeats `use` until it succeeds. */
async function insist<Result>(
  site: Site,
  route: Route,
  use: (client: Client) => Promise<Result>,
): Promise<Result> {
  let lastFailure = ''
  const attempt = () =>
    site.use('tool', route, use).then(
      (result) => ({ result }),
      (error: unknown) => void (lastFailure = messageOf(error)),
    )
  const { result } = await until(attempt, { intervalMs: 50 }).catch(() => {
    throw new Violation('progress', `a statement keeps failing: ${lastFailure}`)
  })
  return result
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

/** Reads the shards directly. */
async function ask(site: Site, urls: readonly string[], sql: string): Promise<Rows[]> {
  return Promise.all(urls.map((url) => insist(site, url, (client) => client.query(sql))))
}

async function readColumns(site: Site): Promise<string[]> {
  const { kind, urls } = site.cluster
  const sql = `SELECT column_name FROM information_schema.columns WHERE table_name = 'note'
    AND table_schema = ${kind === 'mysql' ? 'DATABASE()' : "'public'"} ORDER BY ordinal_position`
  return (await ask(site, Object.values(urls), sql)).map((rows) => rows.join())
}

/** Waits until no branch is prepared any more. */
async function readFinalState(site: Site, expectedColumns: string): Promise<FinalState> {
  const { movingUrls, cluster } = site
  const allUrls = Object.values(cluster.urls)
  const prepared = cluster.kind === 'mysql' ? 'XA RECOVER' : 'SELECT gid FROM pg_prepared_xacts'
  await until(async () => (await ask(site, movingUrls, prepared)).flat().length === 0, {
    intervalMs: 50,
  }).catch(() => {
    throw new Violation('progress', 'a branch stays prepared')
  })
  const numbers = async (urls: readonly string[], sql: string): Promise<never[]> =>
    (await ask(site, urls, sql)).flat().map((row) => row.map(Number) as never)
  const total = (rows: readonly number[][]): number =>
    rows.reduce((sum, row) => sum + row.at(-1)!, 0)
  const beganAt = performance.now()
  const balances = await numbers(movingUrls, 'SELECT owner, money FROM account')
  const entries = await numbers(movingUrls, 'SELECT owner, transfer, amount FROM entry')
  const payments = (await ask(site, movingUrls, 'SELECT id, reference FROM payment')).flat()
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
    payments: payments.map(([id, reference]) => [Number(id), reference!]),
    notes: (await numbers(allUrls, 'SELECT owner FROM note')).flat(),
    credit: total(await numbers(allUrls, 'SELECT money FROM credit')),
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
