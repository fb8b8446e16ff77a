/** A coordinator and a client for one seed, so that no seed depends on an earlier one. */
import assert from 'node:assert/strict'
import { createMemoryJournal } from '@settee/journal/internal'
import { messageOf, processLogger } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { createTx, runWithXid, type Tx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import type { Database, Pool } from './database.ts'
import { countOrphans } from './dump.ts'
import { trackTransactions, type OpenTransactions } from './open-transactions.ts'
import type { Schema } from './schema.ts'
import { createSkippingClock, createWarmUp, type WarmUp } from './warm-up.ts'

export interface Application extends AsyncDisposable, Omit<OpenTransactions, 'close'> {
  readonly database: Database
  readonly schema: Schema
  readonly tx: Tx
  /** What the client and the coordinator have logged or reported. */
  readonly warnings: ReadonlySet<string>
  readonly warmUp: WarmUp
  openPool(lockWaitMs: number): Pool
  /** Runs work whose results are compared with the rows as they are, committed or not. */
  join<Result>(xid: string, work: () => Promise<Result>): Promise<Result>
  /** Waits for the end of the rollback, which a slow machine reaches only after the response. */
  rollBack(xid: string): Promise<void>
  /** Checks that all transactions end, and leave no lock, undo log or row without a parent. */
  checkEnd(): Promise<void>
}

export async function startApplication(database: Database, schema: Schema): Promise<Application> {
  const warnings = new Set<string>()
  const warn = (warning: unknown): void => void warnings.add(messageOf(warning))
  const log = { ...processLogger, info() {}, warn, error: warn }
  const coordinator = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal: createMemoryJournal(),
    onFailed: assert.ifError,
    log,
  })
  await coordinator.start()
  const clock = createSkippingClock()
  const tx = createTx({ applicationId: 'generated', address: coordinator.address, log, clock })
  const { state } = coordinator
  const transactions = trackTransactions(tx)
  const pools: Pool[] = []
  let needsOperator = false
  return {
    ...transactions,
    database,
    schema,
    tx,
    warnings,
    warmUp: createWarmUp(tx, database.dialect, clock),
    openPool(lockWaitMs) {
      const pool = database.openPool(tx, schema, {
        lockWaitMs,
        lockWaitWithRowLocksMs: Math.min(lockWaitMs, 20),
        onDirty({ error }) {
          needsOperator = true
          warn(error)
        },
      })
      pools.push(pool)
      return pool
    },
    join: (xid, work) =>
      runWithXid(xid, () => tx.run({ name: 'step', isolation: 'READ_UNCOMMITTED' }, work)),
    async rollBack(xid) {
      const { status } = await tx.rollback(xid)
      const isOver = (): boolean => status !== 'unfinished' || !state.transactions.has(xid)
      await until(() => needsOperator || isOver(), { what: 'the end of a rollback' })
      assert.ok(status !== 'failed' && !needsOperator, 'a rollback is stuck')
    },
    async checkEnd() {
      const what = 'the end of all transactions'
      await until(() => needsOperator || state.transactions.size === 0, { what })
      assert.ok(!needsOperator, 'a rollback needs an operator')
      assert.ok(state.locks.size + coordinator.lockWaiterCount === 0, 'a global lock is left')
      const [logs] = await database.plain.readAll(['SELECT xid FROM undo_log WHERE log_status = 0'])
      assert.ok(logs!.length === 0, 'an undo log is left')
      assert.ok((await countOrphans(database.plain, schema)) === 0, 'a row has lost its parent')
    },
    async [Symbol.asyncDispose]() {
      await transactions.close()
      await tx.close()
      await Promise.all(pools.map((pool) => pool.end()))
      await coordinator.stop()
    },
  }
}
