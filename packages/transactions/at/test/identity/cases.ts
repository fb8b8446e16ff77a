/** What every database and driver must do when several pools have one resource id. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import type { Tx } from '@settee/tx'
import { startServices, type Pool } from './services.ts'

/** The id of every pod that reaches its database through a local proxy. */
export const resourceId = 'jdbc:any://localhost:1/shop'

export interface Database {
  /** Wraps a new pool under {@link resourceId}. */
  readonly open: (tx: Tx) => Pool | Promise<Pool>
  /** Runs a statement without Settee, and returns its first value. */
  run(sql: string): Promise<unknown>
}

export interface Pair {
  readonly right: Database
  readonly wrong: Database
  /** Copies the rows of `right` to `wrong`, as a dump and a restore do. */
  copy(this: void): Promise<void>
}

type CreatePair = (t: TestContext) => Promise<Pair>

export async function expectIdle(database: Pick<Database, 'run'>, balance: number): Promise<void> {
  assert.equal(Number(await database.run('SELECT balance FROM account FOR UPDATE')), balance)
  assert.equal(Number(await database.run('SELECT count(*) FROM undo_log')), 0)
}

/** Leaves the database as if the branch had never committed. */
export async function loseBranch(database: Pick<Database, 'run'>): Promise<void> {
  await database.run('DELETE FROM undo_log')
  await database.run('UPDATE account SET balance = 1')
}

/** Starts with a branch whose process is gone. */
async function abandonBranch(t: TestContext, createPair: CreatePair) {
  const pair = await createPair(t)
  const services = await startServices(t)
  const { tx, pool } = await services.start('stock', pair.right.open)
  const xid = await services.change(pool)
  await tx.close()
  return { ...pair, services, xid }
}

/** For AT and XA. */
export function testRouting(name: string, createPair: CreatePair): void {
  for (const [end, balance] of [
    ['rollback', 1],
    ['commit', 9],
  ] as const) {
    test(`${name}: a ${end} waits at another database, and finds the right process`, async (t) => {
      const { right, wrong, services, xid } = await abandonBranch(t, createPair)
      await services.start('stock', wrong.open)
      await services.manager[end](xid)
      await services.expectWaiting(xid)
      await services.start('stock', right.open)
      await services.expectEnd(xid)
      await expectIdle(right, balance)
      await expectIdle(wrong, 1)
    })

    test(`${name}: a ${end} finds its database among the pools of a process`, async (t) => {
      const { right, wrong } = await createPair(t)
      const services = await startServices(t)
      const { tx, pool } = await services.start('stock', right.open)
      await right.open(tx)
      await wrong.open(tx)
      const xid = await services.change(pool)
      await pool.end()
      await services.manager[end](xid)
      await services.expectEnd(xid)
      await expectIdle(right, balance)
      await expectIdle(wrong, 1)
    })
  }
}

/** For AT. */
export function testRestores(name: string, createPair: CreatePair): void {
  test(`${name}: a restored database undoes the branches in its dump`, async (t) => {
    const { wrong, copy, services, xid } = await abandonBranch(t, createPair)
    await copy()
    await services.start('stock', wrong.open)
    await services.manager.rollback(xid)
    await services.expectEnd(xid)
    await expectIdle(wrong, 1)
  })

  test(`${name}: the original comes before a copy that has the undo log too`, async (t) => {
    const { right, wrong, copy, services, xid } = await abandonBranch(t, createPair)
    await copy()
    await services.start('stock', wrong.open)
    await services.start('report', right.open)
    await services.manager.rollback(xid)
    await services.expectEnd(xid)
    await expectIdle(right, 1)
  })

  test(`${name}: only its own database ends a branch that never committed`, async (t) => {
    const { right, wrong, services, xid } = await abandonBranch(t, createPair)
    await loseBranch(right)
    await services.start('stock', wrong.open)
    await services.manager.rollback(xid)
    await services.expectWaiting(xid)
    await services.start('report', right.open)
    await services.expectEnd(xid)
    assert.equal(Number(await right.run('SELECT log_status FROM undo_log')), 1)
    await expectIdle(wrong, 1)
  })
}
