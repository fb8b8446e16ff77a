/** While the coordinator is away, the undo logs that Seata's Java clients wrote hold their rows too. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { decodeUndoLog } from '../../src/undo/jackson-codec.ts'
import { addSeven, conflict, openBank, type Dialect, type Open } from './cases.ts'

function readCapturedUpdate(dialect: Dialect): { context: string; rollbackInfo: string } {
  const name = `../fixtures/seata/undo-${dialect === 'mysql' ? 'mariadb' : 'postgres'}.jsonl`
  const lines = readFileSync(new URL(name, import.meta.url), 'utf8')
    .trimEnd()
    .split('\n')
  return lines
    .map((line) => JSON.parse(line))
    .findLast(({ title, context }) => title === 'UPDATE' && context.includes('=NONE'))
}

export function testJavaLogs(driver: string, dialect: Dialect, open: Open): void {
  test(`${driver}: a Java client's undo log holds its row, and an unreadable one all rows`, async () => {
    await using bank = await openBank(open, { lockWaitMs: 0 })
    await bank.reset()
    const { context, rollbackInfo } = readCapturedUpdate(dialect)
    const { xid, branchId, statements } = decodeUndoLog(rollbackInfo)
    const { tableName, afterImage } = statements[0]!
    const key = afterImage.rows[0]!.fields.find(({ isPrimaryKey }) => isPrimaryKey)!
    await bank.run(`CREATE TABLE ${tableName} (${key.name} INT PRIMARY KEY, n INT)`)
    await bank.run(`INSERT INTO ${tableName} VALUES (${key.value!.text}, 0), (777, 0)`)
    const hex = Buffer.from(rollbackInfo).toString('hex')
    const addLog = (id: unknown, logContext: string) =>
      bank.run(
        'INSERT INTO undo_log (branch_id, xid, context, rollback_info, log_status, log_created, log_modified) ' +
          `VALUES (${String(id)}, '${xid}', '${logContext}', ${dialect === 'mysql' ? `x'${hex}'` : `decode('${hex}', 'hex')`}, 0, now(), now())`,
      )
    await addLog(branchId, context)
    await bank.tx.close()
    const change = (id: string) =>
      bank.run(`UPDATE ${tableName} SET n = n + 1 WHERE ${key.name} = ${id}`)
    await assert.rejects(change(key.value!.text), conflict)
    await change('777')
    await bank.run(addSeven)
    await addLog(77, 'serializer=kryo')
    await assert.rejects(bank.run(addSeven), conflict)
  })
}
