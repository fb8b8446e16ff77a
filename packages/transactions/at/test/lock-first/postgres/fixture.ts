/** An application with a real coordinator, whose registrations a test can watch and interleave. */
import assert from 'node:assert/strict'
import { after, before, type TestContext } from 'node:test'
import { at, postgresUndoLogDdl, type PostgresAtOptions } from '@settee/at/postgres'
import { sharePostgres, type SharedServer } from '@settee/databases/shared'
import { createMemoryJournal } from '@settee/journal/internal'
import { processLogger } from '@settee/kit'
import { onCleanUp } from '@settee/test-support/owner'
import { startRelay } from '@settee/test-support/relay'
import { createTx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import pg from 'pg'
import postgres from 'postgres'
import { createDryRun } from '../../support/dry-run.ts'

export const drivers = ['pg', 'postgres.js'] as const
export const accounts = `CREATE TABLE account (id int PRIMARY KEY, money int CHECK (money >= 0), note text);
  INSERT INTO account SELECT i, 100 FROM generate_series(1, 50) AS i`
export const add = 'UPDATE account SET money = money + $1 WHERE id = $2'
export const missed = ['lock first', 'withdrawal', 'ordinary']

const log = { ...processLogger, info() {}, warn() {} }

interface Options extends PostgresAtOptions {
  readonly driver?: (typeof drivers)[number]
  readonly schema?: string
  /** Default: a coordinator in this process. */
  readonly address?: string
}

export type Fixture = Awaited<ReturnType<typeof createFixture>>

/** Call it in a suite. Its tests share a database, which each fixture empties. */
export function useDatabase(): (t: TestContext, options?: Options) => Promise<Fixture> {
  let server: SharedServer
  before(async () => void (server = await sharePostgres()))
  after(() => server.stop())
  return (t, options = {}) => createFixture(t, server, options)
}

async function createFixture(t: TestContext, server: SharedServer, options: Options) {
  const { driver = 'pg', schema = accounts, address: given, ...atOptions } = options
  const plain = new pg.Client({ connectionString: server.url })
  await plain.connect()
  onCleanUp(t, () => plain.end())
  await plain.query(`DROP SCHEMA IF EXISTS public, other CASCADE; CREATE SCHEMA public;
    ${postgresUndoLogDdl()} ${schema}`)
  const address = given ?? (await startCoordinator(t))
  const wire = await startWire(t, server.port, driver === 'pg' ? '' : 'COMMIT\0')
  const url = Object.assign(new URL(server.url), { port: wire.port }).href
  const config = { connectionString: url, max: 1 }
  const pools = [new pg.Pool(config), new pg.Pool({ ...config, max: 4 })]
  const sql = postgres(url, { max: 1, onnotice() {} })
  for (const pool of pools) pool.on('error', () => {})
  onCleanUp(t, () => Promise.all([sql.end({ timeout: 0 }), ...pools.map((pool) => pool.end())]))
  const { tx, steps, afterNextLock } = openClient(t, address)
  at(tx, driver === 'pg' ? pools[0] : sql, atOptions)
  const dryRun = createDryRun(tx)
  const query = async (text: string, values: unknown[] = []) =>
    driver === 'pg' ? pools[0]!.query(text, values) : sql.unsafe(text, values)
  async function warmUp(text: string, values?: unknown[], pool = pools[0]!): Promise<void> {
    if (driver !== 'pg') return dryRun(() => query(text, values))
    // `pool.query` would close the connection after the error.
    const client = await pool.connect()
    await dryRun(() => client.query(text, values)).finally(() => client.release())
  }
  await warmUp(add, [1, 1])
  return {
    tx,
    steps,
    afterNextLock,
    plain,
    wire,
    url,
    address,
    sql,
    /** A second pool, which always takes the ordinary path. */
    ordinary: at(tx, pools[1]!, { lockFirst: false, lockWaitWithRowLocksMs: 30_000 }),
    /** Uses one connection. */
    query,
    dryRun,
    /** Lets the next execution of a statement lock first. `add` needs no call. */
    warmUp,
    async money(id = 1): Promise<number | undefined> {
      return (await plain.query('SELECT money FROM account WHERE id = $1', [id])).rows[0]?.money
    },
    /** Runs `work` in a global transaction, and rolls that back. */
    async undo<Result>(work: () => Promise<Result>): Promise<Result> {
      let outcome: PromiseSettledResult<Result> | undefined
      let status: string | undefined
      const failure = new Error('roll back')
      steps.length = 0
      const run = tx.run({ name: 'undo', onRollback: (one) => (status = one.status) }, async () => {
        ;[outcome] = await Promise.allSettled([work()])
        throw failure
      })
      await assert.rejects(run, failure)
      if (outcome!.status === 'rejected') throw outcome.reason
      assert.equal(status, 'finished')
      return outcome!.value
    },
  }
}

export async function startCoordinator(t: TestContext, cleanUpPeriodMs = 0): Promise<string> {
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs },
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
    log,
  })
  await coordinator.start()
  onCleanUp(t, () => coordinator.stop())
  return coordinator.address
}

function openClient(t: TestContext, address: string) {
  const tx = createTx({ applicationId: 'bank', address, log })
  onCleanUp(t, () => tx.close())
  const steps: string[] = []
  const actions: (() => unknown)[] = []
  const { port, withdrawBranch } = tx.resources
  const register = port.registerBranch.bind(port)
  port.registerBranch = async (branch) => {
    const step = branch.holdsRowLocks ? 'ordinary' : branch.statement ? 'lock first' : 'wait'
    steps.push(step)
    const branchId = await register(branch)
    if (step === 'lock first') await actions.shift()?.()
    return branchId
  }
  tx.resources.withdrawBranch = (...branch) => {
    steps.push('withdrawal')
    return withdrawBranch(...branch)
  }
  /** Runs `action` between the next registration and its statement. */
  const afterNextLock = (action: () => unknown): void => void actions.push(action)
  return { tx, steps, afterNextLock }
}

export interface HeldWrite {
  /** Breaks the connection on the application's side only. */
  disconnect(this: void): void
  /** Lets the statement reach the server, and waits for the response, which it drops. */
  deliver(): Promise<void>
}

/**
 * A relay to the database, which can hold back a statement.
 * @param pipelineEnd is in the last write of a pipeline that the driver may split.
 */
async function startWire(t: TestContext, port: number, pipelineEnd: string) {
  const idle = Buffer.from('Z\0\0\0\u0005I')
  let wanted: { text: string; resolve: (write: HeldWrite) => void } | undefined
  const held = new Map<object, Buffer[]>()
  let replacement: readonly [string, Buffer] | undefined
  function edit(bytes: Buffer): Buffer {
    if (replacement === undefined || !bytes.includes(replacement[0])) return bytes
    const [text, other] = replacement
    const start = bytes.indexOf(text)
    replacement = undefined
    return Buffer.concat([bytes.subarray(0, start), other, bytes.subarray(start + text.length)])
  }
  const relay = await startRelay(t, port, {
    endDelayMs: Infinity,
    onConnection({ client, target }) {
      client.on('close', () => held.has(client) || target.destroy())
      target.on('close', () => client.destroySoon())
    },
    filterRequest(bytes, { client, target }) {
      if (wanted !== undefined && bytes.includes(wanted.text)) held.set(client, [])
      if (wanted !== undefined && held.has(client) && bytes.includes(pipelineEnd)) {
        const deliver = (): Promise<void> =>
          new Promise((resolve) => {
            target.on('data', (response: Buffer) => response.includes(idle) && resolve())
            target.write(Buffer.concat(held.get(client)!))
          })
        setImmediate(wanted.resolve, { disconnect: () => client.destroy(), deliver })
        wanted = undefined
      }
      return held.get(client)?.push(bytes) ? undefined : edit(bytes)
    },
    filterResponse(bytes, { client }) {
      return held.has(client) ? undefined : edit(bytes)
    },
  })
  return {
    port: relay.port,
    /** Replaces the next occurrence of an ASCII text, in either direction. */
    replace: (text: string, other: Buffer): void => void (replacement = [text, other]),
    hasReplaced: () => replacement === undefined,
    /** Holds back the next statement that has this parameter. */
    hold: (text: string) => new Promise<HeldWrite>((resolve) => (wanted = { text, resolve })),
  }
}
