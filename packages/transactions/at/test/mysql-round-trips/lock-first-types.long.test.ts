/** The undo log that MariaDB builds in SQL. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { shareTestMariadb, type TestMariadb } from '@settee/test-support/mariadb'
import { valueTypes } from '../support/mysql/random-table.ts'
import { openBank } from './bank.ts'

let server: TestMariadb
before(async () => (server = await shareTestMariadb()))
after(() => server.stop())

test('the undo log equals that of the ordinary path for every type', async (t) => {
  const { admin, client, other, tx, rows, record, rollBack, warmUp } = await openBank(t, server, {
    at: { tableTtlMs: 1e9 },
  })
  const types = [
    ...valueTypes.filter(({ sql }) => !/FLOAT|DOUBLE|BLOB|GEOM|PO[IL]|gb18030/.test(sql)),
    { sql: 'UUID', values: ["'123e4567-e89b-12d3-a456-426655440000'"] },
    { sql: 'TEXT', values: ["X'220A0D092F7FE280A8'", "X'EDA080'", "REPEAT('x', 65000)"] },
    { sql: 'DATETIME(6)', values: ["'2023-02-30'", "'1969-12-31 23:59:59.5'", "'0000-01-01'"] },
  ]
  await admin.query(`CREATE TABLE item (id INT PRIMARY KEY, n INT, ${types.map(({ sql }, i) => `\`c"?ä${i}\` ${sql}`).join()});
    INSERT INTO item (id, n) VALUES (0, 0); SET sql_mode = 'ALLOW_INVALID_DATES'`)
  await client.query(
    "SET time_zone = '+05:30', sql_mode = 'PAD_CHAR_TO_FULL_LENGTH,ALLOW_INVALID_DATES'",
  )
  let [id, lockedFirst] = [0, 0]
  for (const [i, { sql, values }] of types.entries()) {
    for (const value of values) {
      await admin.query(`INSERT IGNORE INTO item (id, \`c"?ä${i}\`) VALUES (${++id}, ${value})`)
      await warmUp(() => client.query('UPDATE item SET n = n + 1 WHERE id = 0'), id === 1 ? 4 : 1)
      const logs = []
      for (const connection of [client, other]) {
        await rollBack(async () => {
          const requests = await record(() =>
            connection.query(`UPDATE item SET \`c"?ä${i}\` = NULL WHERE id = ${id}`),
          )
          if (requests.at(-1)?.includes('UPDATE item')) lockedFirst++
          const [[context, log]] = await rows(
            `SELECT context, rollback_info FROM undo_log WHERE xid = '${tx.currentXid()}'`,
          )
          logs.push(
            context.includes('ZIP')
              ? context
              : context + String(log).replace(/"xid":"[\d.:]+","branchId":\d+/, ''),
          )
        }).catch(({ code }) => logs.push(code ?? assert.fail(sql)))
      }
      assert.equal(logs[0], logs[1], `${sql}: ${value}`)
    }
  }
  assert.ok(lockedFirst > 0.6 * id, `${lockedFirst} of ${id}`)
})
