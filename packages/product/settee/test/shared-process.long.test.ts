/** An embedded control plane among the settings of the application's process and database. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { startPooler } from '@settee/test-support/pooler'
import type { Deployment, Instance } from './support/overlapping-instances.ts'
import { checkNoIncidents, createSite, schema } from './support/shared-site.ts'

/** The second instance has to read what the first has written. */
async function deployTwice(deployment: Deployment, variables = {}): Promise<Instance> {
  const first = await deployment.launch(variables).started()
  await deployment.checkWorks(first, 'first')
  const second = await deployment.launch(variables).started()
  await deployment.checkWorks(second, 'second')
  assert.equal(await second.call('result', 'first'), 'ok')
  await checkNoIncidents(second)
  return second
}

test('global type parsers and defaults of pg', async (t) => {
  const { deployment } = await createSite(t)
  const globals = new URL('support/pg-globals.ts', import.meta.url)
  await deployTwice(deployment, {
    NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import=${globals}`,
  })
})

test('a user with rights in one schema and odd defaults, and a publication of all tables', async (t) => {
  const { deployment, query, url } = await createSite(t)
  await query(`CREATE ROLE shop LOGIN PASSWORD 'shop'; REVOKE ALL ON SCHEMA public FROM PUBLIC;
    CREATE SCHEMA ${schema}; GRANT USAGE, CREATE ON SCHEMA ${schema} TO shop;
    ALTER ROLE shop SET bytea_output = escape; ALTER ROLE shop SET idle_session_timeout = '1s';
    ALTER ROLE shop SET statement_timeout = '2s';
    ALTER ROLE shop SET default_transaction_isolation = serializable;
    CREATE PUBLICATION everything FOR ALL TABLES`)
  const login = Object.assign(new URL(url), { username: 'shop', password: 'shop' })
  await deployTwice(deployment, { SETTEE_EMBEDDED: login.href })
  const withoutKey = await query(`SELECT relname FROM pg_class c
    WHERE relnamespace = '${schema}'::regnamespace AND relkind = 'r'
      AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)`)
  assert.deepEqual(withoutKey, [])
})

test('a pooler in session mode, whose connections all end at once', async (t) => {
  const { deployment, query, url } = await createSite(t)
  const pooled = await startPooler(t, url, 'pool_mode = session')
  const second = await deployTwice(deployment, { SETTEE_EMBEDDED: pooled })
  const ended = await query(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name LIKE 'settee %'",
  )
  assert.ok(ended.length > 0)
  await deployment.checkWorks(second, 'reconnected')
})

test('replicas start at once on an empty database, and fire each second once', async (t) => {
  const { deployment } = await createSite(t, 'replicas')
  const instances = await Promise.all([1, 2, 3].map(() => deployment.launch().started()))
  for (const [i, one] of instances.entries()) await deployment.checkWorks(one, `at-${i}`)
  const listTicks = () => deployment.lines.filter((line) => line.startsWith('tick '))
  for (const one of instances.slice(1)) await one.process.kill('SIGTERM')
  const count = listTicks().length
  await deployment.until(() => listTicks().length > count + 3)
  assert.deepEqual(listTicks(), [...new Set(listTicks())])
})

test('NUL bytes, a blocked event loop, waiting callers, and a stop during work', async (t) => {
  const { deployment, query } = await createSite(t)
  const first = await deployment.launch({ HOLDS: 'yes' }).started()
  for (const action of ['message', 'job', 'workflow'] as const)
    assert.equal(await first.call(action, 'a\0b'), 'ok')
  await deployment.expect('did message a\0b', 'did job a\0b', 'did ship a\0b')
  // The lock ensures that a statement is on its way when the block begins.
  await query(`BEGIN; LOCK ${schema}.settee_lease`)
  await deployment.until(
    async () => (await query('SELECT 1 FROM pg_locks WHERE NOT granted')).length > 0,
  )
  await Promise.all([first.call('block', '7000'), sleep(2000).then(() => query('COMMIT'))])
  await first.process.waitFor(/did not run for \d+ s/, 'stderr')
  await deployment.checkWorks(first, 'unblocked')

  for (const action of ['message', 'job', 'workflow'] as const) await first.call(action, 'held')
  await deployment.expect('began message held', 'began job held', 'began charge held')
  for (let count = 0; count < 200; count++) void first.call('result', 'held')
  const countCommits = async () =>
    Number(await query('SELECT sum(xact_commit) FROM pg_stat_database'))
  await sleep(2000)
  const before = await countCommits()
  await sleep(5000)
  const commits = (await countCommits()) - before
  t.diagnostic(`${commits} statements in 5 s`)
  assert.ok(commits < 200, 'callers do not poll the database')

  await first.process.kill('SIGTERM')
  const second = await deployment.launch().started()
  await deployment.expect('did message held', 'did job held', 'did ship held')
  await checkNoIncidents(second)
})
