/** The names of release 6ed8e4b keep working. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { instantEngine, Tables } from '../test/support/core/tables.ts'
import { readCut } from '@settee/cluster/backup'
import { SqlEngine } from './server/engine/sql-engine.ts'

test('readCut accepts an engine that has look in place of readLease', async () => {
  const engine = instantEngine(new Tables())
  const formerEngine = { ...engine, look: (number: number) => engine.readLease(number) }
  Reflect.deleteProperty(formerEngine, 'readLease')
  assert.deepEqual([...(await readCut(formerEngine))], [])
})

test('look of the SQL engine reads the lease', async () => {
  const tables = new Tables().write(2)
  const lease = await SqlEngine.prototype.look.call(instantEngine(tables), 1)
  assert.deepEqual(lease, tables.readLease(1))
})
