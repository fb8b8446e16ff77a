/**
 * A bank over the shards of a test cluster. Its proxies, coordinator and mover are processes that
 * the tests kill. Workers send plain SQL. Each transfer writes an entry on the shard of each
 * account, so the entries show which transfers happened, how often, and whether any was partial.
 */
import assert from 'node:assert/strict'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { freePort } from '@settee/databases/free-port'
import { createSeededRandom, messageOf, sleep, type Random } from '@settee/kit'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { compileRules } from '../../src/core/layout.ts'
import type { Placement, Rules } from '../../src/core/rules.ts'
import type { DialectName } from '../../src/engine/ports.ts'
import { Child, isRefusal } from './child.ts'
import type { TestCluster } from './cluster.ts'

export interface ProxyPlan {
  readonly kind: DialectName
  readonly rules: Rules
  readonly urls: TestCluster['urls']
  /** The coordinator's address. */
  readonly address: string
}

export type Victim = 'proxy' | 'database' | 'coordinator' | 'mover'
export type MoveStep = 'forward' | 'back' | 'finish'
/** What a mover sends: its progress messages, and then its outcome. */
export type MoverEvent = { readonly message: string } | { readonly failure: string | null }
/** `unknown`: the response to COMMIT was lost, or reported that the outcome is in doubt. */
type Outcome = 'acknowledged' | 'refused' | 'unknown'

interface Transfer {
  /** Ordered by account, so that two transfers cannot deadlock. */
  readonly legs: readonly (readonly [account: number, amount: number])[]
  outcome: Outcome
  failure?: string
}

interface Client {
  query(sql: string): Promise<unknown>
  end(): void
}

const accountCount = 400
const openingBalance = 1000
const workerCount = 8
const tables = [
  'CREATE TABLE account (id int PRIMARY KEY, money int NOT NULL)',
  'CREATE TABLE entry (id int, transfer int, amount int NOT NULL, PRIMARY KEY (id, transfer))',
]

export class Bank implements AsyncDisposable {
  readonly rules: Rules
  readonly #cluster: TestCluster
  readonly #random: Random
  readonly #transfers: Transfer[] = []
  readonly #stack = new DisposableStack()
  readonly #folder = createTemporaryFolder(this.#stack)
  #coordinator: Child | undefined
  #mover: Child | undefined
  #proxies: readonly Child[] = []
  #workers: readonly Promise<void>[] = []
  #isOpen = false
  #lastFailure = ''

  /** @param from the shards on which the tables begin, for a move to the others; default no move. */
  constructor(cluster: TestCluster, seed: number, from?: readonly string[]) {
    this.#cluster = cluster
    this.#random = createSeededRandom(seed)
    const over = (hash: readonly string[]): Placement => ({ key: 'id', type: 'integer', hash })
    const to = cluster.shards.filter((shard) => from?.includes(shard) !== true)
    const rule = { ...over(to), ...(from !== undefined && { from: over(from) }) }
    this.rules = { name: 'bank', shards: cluster.shards, tables: { account: rule, entry: rule } }
  }

  /** Creates the accounts, and starts the processes and the workers. */
  async open(): Promise<void> {
    const { kind, urls, shards, runQuery } = this.#cluster
    const { from, to } = compileRules(this.rules)
    const table = (from ?? to).get('account')!
    const ids = Array.from({ length: accountCount }, (_, id) => id)
    for (const [index, shard] of shards.entries()) {
      const own = ids.filter((id) => table.shardOf(id) === index)
      const rows = own.map((id) => `(${id}, ${openingBalance})`).join()
      const insert = rows === '' ? [] : [`INSERT INTO account VALUES ${rows}`]
      await runQuery(urls[shard]!, [...tables, ...insert].join(';'))
    }
    const port = String(await freePort())
    const plan: ProxyPlan = { kind, rules: this.rules, urls, address: `127.0.0.1:${port}` }
    this.#coordinator = new Child('../../../../transactions/tx/test/coordinator-process.ts', [
      this.#folder,
      port,
    ])
    this.#proxies = [0, 1].map(() => new Child('../bank-process.ts', [JSON.stringify(plan)]))
    if (from !== undefined) this.#mover = new Child('../mover-process.ts', [JSON.stringify(plan)])
    await Promise.all(this.#children.map((child) => child.restart()))
    this.#isOpen = true
    this.#workers = Array.from({ length: workerCount }, (_, index) =>
      this.#serve(this.#proxies[index % 2]!),
    )
  }

  count(outcome: Outcome): number {
    return this.#transfers.filter((transfer) => transfer.outcome === outcome).length
  }

  /** Resolves when this many additional transfers have been acknowledged. */
  async advance(count: number): Promise<void> {
    const goal = this.count('acknowledged') + count
    await until(() => this.count('acknowledged') >= goal).catch((cause: unknown) => {
      throw new Error(`the bank is stalled: ${this.#lastFailure}`, { cause })
    })
  }

  /**
   * Kills a process with SIGKILL, and resolves when it is running again.
   * @param which selects one of the two servers or proxies.
   */
  kill(victim: Victim, which = this.#random.below(2)): Promise<void> {
    if (victim === 'database') return this.#cluster.servers[which]!.killAndRestart()
    const children = {
      proxy: this.#proxies[which],
      coordinator: this.#coordinator,
      mover: this.#mover,
    }
    return children[victim]!.restart()
  }

  /**
   * Runs the mover once.
   * @returns the reason why it stopped, or null if it completed the step.
   */
  move(step: MoveStep, onProgress: (message: string) => void = () => {}): Promise<string | null> {
    const mover = this.#mover!.process!.child
    return new Promise((resolve) => {
      const end = (failure: string | null) => {
        mover.off('message', listen).off('exit', die)
        resolve(failure)
      }
      const listen = (event: MoverEvent) =>
        'message' in event ? onProgress(event.message) : end(event.failure)
      const die = () => end('killed')
      mover.on('message', listen).on('exit', die).send(step)
    })
  }

  /**
   * Stops the workers, waits until nothing is prepared, and checks the balances.
   * @param shards the shards that have the tables now.
   */
  async audit(shards: readonly string[] = this.#cluster.shards): Promise<void> {
    this.#isOpen = false
    await Promise.all(this.#workers)
    for (const child of this.#children) child.checkAlive()
    const { kind, urls, servers, runQuery } = this.#cluster
    const askAll = async (all: readonly string[], sql: string) =>
      (await Promise.all(all.map((url) => runQuery(url, sql)))).flat()
    const list = kind === 'mysql' ? 'XA RECOVER' : 'TABLE pg_prepared_xacts'
    const serverUrls = servers.map(({ url }) => url)
    await until(async () => (await askAll(serverUrls, list)).length === 0)

    const shardUrls = shards.map((shard) => urls[shard]!)
    const entries = await askAll(shardUrls, 'SELECT * FROM entry')
    const byTransfer = Map.groupBy(entries, (entry) => entry['transfer'])
    const money = Array.from({ length: accountCount }, () => openingBalance)
    for (const [id, { legs, outcome, failure }] of this.#transfers.entries()) {
      const found = (byTransfer.get(id) ?? []).map((one) => [one['id'], one['amount']] as number[])
      const hasHappened = outcome === 'unknown' ? found.length > 0 : outcome === 'acknowledged'
      assert.deepEqual(
        { id, outcome, failure, legs: found.toSorted(byFirst) },
        { id, outcome, failure, legs: hasHappened ? legs : [] },
      )
      if (hasHappened) for (const [account, amount] of legs) money[account]! += amount
    }
    // The two entries of each transfer cancel out, so this also proves that the total is unchanged.
    const accounts = await askAll(shardUrls, 'SELECT * FROM account')
    const balances = accounts.map((row) => [row['id'], row['money']] as number[])
    assert.deepEqual(balances.toSorted(byFirst), [...money.entries()])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOpen = false
    for (const child of this.#children) await child.kill()
    await Promise.all(this.#workers)
    this.#stack.dispose()
  }

  get #children(): Child[] {
    return [...this.#proxies, this.#mover, this.#coordinator].filter((child) => child !== undefined)
  }

  /**
   * A worker keeps its connection as long as possible, because a session must survive the failure
   * of its shards.
   */
  async #serve(proxy: Child): Promise<void> {
    let client: Client | undefined
    while (this.#isOpen) {
      try {
        client ??= await connect(this.#cluster, Number(proxy.output))
        if (await this.#transfer(client)) continue
        await client.query('ROLLBACK')
      } catch (error) {
        this.#lastFailure = messageOf(error)
        client?.end()
        client = undefined
      }
      await sleep(20)
    }
    client?.end()
  }

  async #transfer(client: Client): Promise<boolean> {
    const one = this.#random.below(accountCount)
    const other = (one + 1 + this.#random.below(accountCount - 1)) % accountCount
    const amount = 1 + this.#random.below(50)
    const legs = [[one, -amount] as const, [other, amount] as const].toSorted(byFirst)
    const transfer: Transfer = { legs, outcome: 'refused' }
    const id = this.#transfers.push(transfer) - 1
    try {
      await client.query('BEGIN')
      for (const [account, change] of legs)
        await client.query(`UPDATE account SET money = money + ${change} WHERE id = ${account}`)
      const rows = legs.map(([account, change]) => `(${account}, ${id}, ${change})`)
      await client.query(`INSERT INTO entry (id, transfer, amount) VALUES ${rows.join()}`)
      transfer.outcome = 'unknown'
      await client.query('COMMIT')
      transfer.outcome = 'acknowledged'
      return true
    } catch (error) {
      transfer.failure = this.#lastFailure = messageOf(error)
      if (isRefusal(error)) transfer.outcome = 'refused'
      return false
    }
  }
}

function byFirst([one]: readonly number[], [other]: readonly number[]): number {
  return one! - other!
}

async function connect({ kind, urls, shards }: TestCluster, port: number): Promise<Client> {
  const database = new URL(urls[shards[0]]!).pathname.slice(1)
  const login = { host: '127.0.0.1', port, user: 'worker', password: 'worker', database }
  if (kind === 'mysql') {
    const connection = await mysql.createConnection(login)
    connection.on('error', () => {})
    return { query: (sql) => connection.query(sql), end: () => connection.destroy() }
  }
  const client = new pg.Client(login).on('error', () => {})
  await client.connect()
  return { query: (sql) => client.query(sql), end: () => void client.end() }
}
