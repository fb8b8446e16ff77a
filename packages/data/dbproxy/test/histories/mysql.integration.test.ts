import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mysqlFlavour } from '@settee/databases/mysql-flavour'
import { runHistories } from './spawn.ts'

test('histories on MySQL or MariaDB keep their isolation levels', async (t) => {
  const { code, stdout, stderr } = await runHistories(t, mysqlFlavour(), '9-14')
  assert.equal(code, 0, stdout + stderr)
})
