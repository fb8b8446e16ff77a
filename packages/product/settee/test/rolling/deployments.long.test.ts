import assert from 'node:assert/strict'
import { test } from 'node:test'
import { audit } from './audit.ts'
import { crash, deployUnderLoad, rollOver, stopWhileStarting } from './scenario.ts'

const damages: readonly (readonly [sql: string, finding: RegExp])[] = [
  [`DELETE FROM orders WHERE id = 'o10'`, /^lost: order o10 10 cancelled$/],
  [`DELETE FROM payments WHERE order_id = 'o1'`, /^lost: payment o1 1$/],
  [`INSERT INTO payments VALUES ('o1', 1, now())`, /^surplus: payment o1 1$/],
  [`DELETE FROM receipts WHERE order_id = 'o1'`, /^lost: receipt o1$/],
  [`INSERT INTO receipts VALUES ('o1')`, /^surplus: receipt o1$/],
  [`DELETE FROM reports WHERE until = (SELECT min(until) + '1s' FROM reports)`, /^lost: firing/],
  [`INSERT INTO reports SELECT min(until), 0 FROM reports`, /^surplus: firing/],
]

test('two rolling deployments into empty folders lose and double nothing', async (t) => {
  const { pool, evidence } = await deployUnderLoad(t, [rollOver, rollOver])

  await t.test('the audit finds each lost or doubled effect', async (inner) => {
    const client = await pool.connect()
    inner.after(() => client.release())
    for (const [sql, finding] of damages) {
      await client.query(`BEGIN; ${sql}`)
      assert.match((await audit(client, evidence)).join(), finding)
      await client.query('ROLLBACK')
    }
    const runs = [...evidence.runs, 'workflow checkout/o1/1/charge#1']
    assert.deepEqual(await audit(client, { ...evidence, runs }), ['surplus: charge o1'])
  })
})

test('twenty rolling deployments into empty folders lose and double nothing', async (t) => {
  await deployUnderLoad(t, Array(20).fill(rollOver))
})

test('crashes and evictions lose and double nothing either', async (t) => {
  await deployUnderLoad(t, [crash, stopWhileStarting, crash, rollOver])
})
