import assert from 'node:assert/strict'
import { DatabaseSync } from 'node:sqlite'
import { test, type TestContext } from 'node:test'
import { startNode } from '@settee/test-support/process'
import { BranchStatus } from '@settee/tx/internal/resource'
import {
  dump,
  openTestDatabase,
  temporaryFile,
  type TestDatabase,
} from '../../test/support/sqlite/database.ts'

const schema = `CREATE TABLE IF NOT EXISTS account (id INTEGER PRIMARY KEY, money INT);
  INSERT OR IGNORE INTO account VALUES (1, 100), (2, 200)`

/** Runs a branch in a process that is killed at `instant`, then opens its file. */
async function killedAt(
  t: TestContext,
  instant: string,
): Promise<TestDatabase & { before: string; xid: string; branchId: bigint }> {
  const path = temporaryFile(t)
  const database = new DatabaseSync(path)
  database.exec(schema)
  const before = dump(database)
  database.close()
  const script = new URL('../../test/support/sqlite/crash-child.ts', import.meta.url)
  const { child, ended } = startNode(t, [script, path, instant], { stdio: 'inherit' })
  await ended
  assert.equal(child.signalCode, 'SIGKILL')
  // What the coordinator in the child counted.
  return {
    ...openTestDatabase(t, schema, { path }),
    before,
    xid: '127.0.0.1:8091:1',
    branchId: 2n ** 60n + 2n,
  }
}

function undoStatuses(database: DatabaseSync): unknown[] {
  return database
    .prepare('SELECT log_status AS status FROM undo_log')
    .all()
    .map(({ status }) => status)
}

test('killed after the local commit: the next process rolls the branch back', async (t) => {
  const { database, resource, before, xid, branchId } = await killedAt(t, 'committed')
  assert.notEqual(dump(database), before)
  assert.deepEqual(undoStatuses(database), [0])
  const status = await resource.rollbackBranch(xid, branchId)
  assert.equal(status, BranchStatus.PhaseTwo_Rollbacked)
  assert.equal(dump(database), before)
  assert.deepEqual(undoStatuses(database), [])
})

test('killed before the local commit: no effect, and the rollback leaves a marker', async (t) => {
  const { database, resource, before, xid, branchId } = await killedAt(t, 'registered')
  assert.equal(dump(database), before)
  const status = await resource.rollbackBranch(xid, branchId)
  assert.equal(status, BranchStatus.PhaseTwo_Rollbacked)
  assert.deepEqual(undoStatuses(database), [1])
})

test('killed after the commit was acknowledged: no undo log remains, and a repeated commit is harmless', async (t) => {
  const { database, resource, before, xid, branchId } = await killedAt(t, 'answered')
  const committed = dump(database)
  assert.notEqual(committed, before)
  assert.deepEqual(undoStatuses(database), [])
  assert.equal(await resource.commitBranch(xid, branchId), BranchStatus.PhaseTwo_Committed)
  assert.equal(dump(database), committed)
})
