import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startMariadb } from '@settee/databases/mariadb'
import { batchOf, Bench, origin } from './test-bench.ts'
import { checkRules } from './test-rules.ts'

const server = await startMariadb({ args: ['--log-bin=log', '--sync-binlog=1'] })
after(() => server.stop())

checkRules({
  url: server.url,
  waiting: "SHOW STATUS WHERE variable_name = 'Innodb_row_lock_current_waits' AND value > 0",
  createClerk: [
    "CREATE USER clerk IDENTIFIED BY 'hush-hush'",
    'GRANT SELECT, INSERT, UPDATE, DELETE ON bare.* TO clerk',
  ],
  unflushed: 'innodb_flush_log_at_trx_commit = 2',
})

test('a server that is demoted under a connection is neither written nor believed', async () => {
  await using bench = new Bench(server.url)
  const [{ engine, fence }, sql] = [await bench.writer(), await bench.sql()]
  await sql('SET GLOBAL read_only = ON')
  bench.defer(async () => void (await sql('SET GLOBAL read_only = OFF')))
  assert.equal(await engine.append(fence, batchOf(origin, 'x')), false)
  assert.equal(await engine.beat(fence, 0, ''), false)
  await assert.rejects(engine.look(0), /no primary any more/)
  await assert.rejects(engine.look(0), /is no primary$/)
})

test('semi-synchronous replication that has fallen back is a risk', async () => {
  await using bench = new Bench(server.url)
  const sql = await bench.sql()
  await sql('SET GLOBAL rpl_semi_sync_master_timeout = 1, GLOBAL rpl_semi_sync_master_enabled = ON')
  const { engine } = await bench.writer()
  assert.equal((await engine.findRisks()).at(-1)?.setting, 'rpl_semi_sync_master_status = OFF')
})
