import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseConstraintTable, parseLockKeys, txError } from '@settee/tx/internal/resource'
import { MemoryCoordinator } from '../test/support/coordinator.ts'
import { ConstraintLocks } from './constraint-locks.ts'
import { retryOnConflict } from './global-lock.ts'
import { lockKeysOf, type LockableRecords } from './lock-keys.ts'
import { OutsideLocks } from './outside-locks.ts'
import { CheckedRows } from './outside-writes.ts'
import { branchEnvironmentOf } from './resource.ts'
import { createUndoSource } from './sqlite/undo-source.ts'

function rowsOf(tableName: string, length = 1): LockableRecords {
  return {
    tableName,
    rows: Array.from({ length }, (_, i) => ({ fields: [], lockTexts: [[`${i}`]] })),
  }
}

function change(before: string, after: string, key = 'account(email)'): LockableRecords[] {
  const locks = new ConstraintLocks()
  locks.changeUniqueValue(key, [before], [after])
  return [rowsOf('account'), ...locks.records]
}

function usesOf(lockKeys: string): string {
  return parseLockKeys(lockKeys)
    .map(({ table }) => parseConstraintTable(table)?.use ?? 'row')
    .join()
}

test('odd names keep their meaning, and no value is sent', () => {
  const lockKeys = lockKeysOf([rowsOf('#hold,,t'), ...change('ann@', 'bob@', 'a;b:c(d,e)')])
  assert.equal(usesOf(lockKeys), 'row,row,hold,await')
  assert.doesNotMatch(lockKeys, /@/)
})

test('a placeholder branch queues for a coarse lock, but holds no value', async () => {
  const port = new MemoryCoordinator()
  const error = txError('SETTEE_TX_LOCK_CONFLICT', 'held')
  const conflict = { error, lockKeys: lockKeysOf(change('', '')), isRead: false }
  await retryOnConflict(branchEnvironmentOf({ port }, 'db', 'sqlite'), port.begin(), async () =>
    port.registrations.length === 0 ? { conflict } : { result: 0 },
  )
  assert.equal(usesOf(port.registrations[0]!.lockKeys), 'row,await,exclusive')
})

test('a write outside asks for rows and awaited values together, and remembers only rows', async () => {
  const port = new MemoryCoordinator()
  const queries: string[] = []
  port.isLockable = async (_xid, _resourceId, lockKeys) => queries.push(lockKeys) > 0
  const environment = branchEnvironmentOf({ port }, 'db', 'sqlite')
  const locks = new OutsideLocks(environment, createUndoSource(0))
  const checkedRows = new CheckedRows()
  for (const tables of [change('', ''), change('', ''), [rowsOf('a', 5001), ...change('a', 'b')]]) {
    await locks.findHeld(undefined, checkedRows.without(tables))
    checkedRows.add(tables)
  }
  assert.deepEqual(queries.map(usesOf), ['row,await', 'await', 'row', 'row,await'])
})
