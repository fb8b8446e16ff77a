/** SQLite files with one resource id, and the coordinator's choice among their processes. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { backup, DatabaseSync } from 'node:sqlite'
import { test, type TestContext } from 'node:test'
import { at } from '@settee/at/sqlite'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { resourceId, testRestores, testRouting, type Database, type Pair } from './cases.ts'
import { own, schema, startServices } from './services.ts'

async function createPair(t: TestContext): Promise<Pair> {
  const folder = createTemporaryFolder(t)
  const connect = (name: string): DatabaseSync => new DatabaseSync(join(folder, name))
  const create = (name: string): Database => {
    using created = connect(name)
    created.exec(schema)
    return {
      open: (tx) => own(t, at(tx, connect(name), { resourceId })),
      async run(sql) {
        using database = connect(name)
        return Object.values(database.prepare(sql.replace(' FOR UPDATE', '')).get() ?? {})[0]
      },
    }
  }
  async function copy(): Promise<void> {
    using source = connect('right')
    await backup(source, join(folder, 'wrong'))
  }
  return { right: create('right'), wrong: create('wrong'), copy }
}

testRouting('SQLite', createPair)
testRestores('SQLite', createPair)

test('an operator resolves a branch whose database is gone', async (t) => {
  const { right, wrong } = await createPair(t)
  const services = await startServices(t)
  const { tx, pool } = await services.start('stock', right.open)
  const xid = await services.change(pool)
  await tx.close()
  const other = await services.start('stock', wrong.open)
  await services.manager.rollback(xid)
  await services.expectWaiting(xid)
  const { coordinator } = services
  const branchId = String(coordinator.state.transactions.get(xid)!.branches[0]!.branchId)
  await coordinator.resolveBranch({ xid, branchId, by: 'ada', note: 'the volume is lost' })
  await services.expectEnd(xid)
  assert.ok(await other.tx.resources.port.isLockable('', resourceId, 'account:1'))
})

test('a repair waits for the right database too', async (t) => {
  const { right, wrong } = await createPair(t)
  const services = await startServices(t)
  const { tx, pool } = await services.start('stock', right.open)
  const xid = await services.change(pool)
  await right.run('UPDATE account SET balance = 5')
  await services.manager.rollback(xid).catch(() => {})
  await tx.close()
  await services.start('stock', wrong.open)
  const { coordinator } = services
  const branchId = String(coordinator.state.transactions.get(xid)!.branches[0]!.branchId)
  await coordinator.repairBranch({ xid, branchId, choice: 'before', by: 'ada', note: '' })
  await services.expectWaiting(xid)
  await services.start('stock', right.open)
  await services.expectEnd(xid)
  assert.equal(await right.run('SELECT balance FROM account'), 1)
})

test('a branch ends after more pools than a process keeps have come and gone', async (t) => {
  const { right, wrong } = await createPair(t)
  const services = await startServices(t)
  const { tx, pool } = await services.start('stock', right.open)
  const xid = await services.change(pool)
  for (let id = 2; id < 110; id++) {
    const other = await wrong.open(tx)
    await tx.run({ name: 'open' }, () => other.query(`INSERT INTO account VALUES (${id}, 0)`))
    await other.end()
  }
  await services.manager.rollback(xid)
  await services.expectEnd(xid)
  assert.equal(await right.run('SELECT balance FROM account'), 1)
})
