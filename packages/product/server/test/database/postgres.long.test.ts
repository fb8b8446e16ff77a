/** The slower tests of a node's PostgreSQL: several hosts, a pooler, and few connections. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { startPostgres } from '@settee/databases/postgres'
import { startPostgresPair } from '@settee/databases/standby'
import { startPooler } from '@settee/test-support/pooler'
import { startRelay } from '@settee/test-support/relay'
import { until } from '@settee/test-support/until'
import { takeOffline } from '../../src/backup/index.ts'
import { connect, install, listIncidents, readMetric } from './installation.ts'
import { untilNoIncident, untilOnlyIncident } from './installation.ts'
import { testConnectionLimit, testTooFewConnections } from './rules.ts'

const server = await startPostgres()
const servers: { stop(): Promise<void> }[] = [server]
after(() => Promise.all(servers.map((one) => one.stop())))

testConnectionLimit(server.url, 12)
testTooFewConnections(server.url)

test("six partitions and a backup work behind PgBouncer's defaults", async (t) => {
  const route = (url: string) => startPooler(t, url, 'pool_mode = session')
  const site = await install(t, server.url, { partitions: 6, route })
  await site.work(200)
  await site.untilTablesAreUsed()
  await Promise.all([site.backUp(), site.work(200)])
  await site.finish()
  assert.deepEqual(await listIncidents(site.node), [])
})

test('a pooler that lets further clients wait is one incident, and work goes on', async (t) => {
  const route = (url: string) => startPooler(t, url, 'pool_mode = session\ndefault_pool_size = 4')
  const site = await install(t, server.url, { partitions: 6, route })
  await site.work(200)
  await site.untilTablesAreUsed()
  await untilOnlyIncident(site.node, 'databaseConnections', /open connections work, but a new one/)
  await site.backUp()
  await site.finish()
})

test('a silent first host is tried only at the start and in the background', async (t) => {
  const silent = await startRelay(t, server.port)
  void silent.silence()
  const route = (url: string) => url.replace('@', `@${silent.address},`)
  const site = await install(t, server.url, { partitions: 3, route })
  const startedMs = performance.now()
  const attemptCount = silent.connections.length
  for (let round = 0; round < 5; round++) {
    await site.sql(`SELECT pg_terminate_backend(pid) FROM ${site.sessions}`)
    await until(() =>
      site.backUp().then(
        () => true,
        () => false,
      ),
    )
    assert.deepEqual(await listIncidents(site.node), [])
  }
  const reviewCount = Math.ceil((performance.now() - startedMs) / 5000)
  assert.ok(silent.connections.length - attemptCount <= reviewCount)
})

test('without its synchronous standby a node says why it hangs, and uses no more connections', async (t) => {
  const pair = await startPostgresPair({ isSynchronous: true })
  servers.push(pair)
  const route = (url: string) => url.replace('@', `@127.0.0.1:${pair.standby.port},`)
  const site = await install(t, pair.primary.url, {
    route,
    nodeCount: 2,
    settings: { 'cluster.lease': '3s' },
  })
  await site.work(20)
  await site.untilTablesAreUsed()
  await pair.holdBack()
  await untilOnlyIncident(site.node, 'databaseHangs', /commits wait for a synchronous standby/)
  for (const { context } of site.nodes)
    await until(() => context.notReadyReasons()[0]?.message.includes('a synchronous standby'))
  assert.ok((await site.count(site.sessions)) <= 24)
  await pair.resume()
  await untilNoIncident(site.node)
  await site.finish()
})

test('neither a backup nor a node takes an old primary for the current one, if a folder knows better', async (t) => {
  const pair = await startPostgresPair({ isSynchronous: true })
  servers.push(pair)
  const route = (url: string) => url.replace(/\/\w+$/, `,127.0.0.1:${pair.standby.port}$&`)
  const site = await install(t, pair.primary.url, { route })
  await pair.failOver()
  await site.work(10)
  await site.finish()
  const dir = site.node.dataDir!
  await site.node.stop()
  await pair.standby.kill()
  await pair.primary.killAndRestart()
  const backUp = (acceptIncomplete: boolean) =>
    Array.fromAsync(takeOffline(dir, site.cluster.url, { acceptIncomplete }))
  await assert.rejects(
    backUp(false),
    /lacks commits that the node of .* has seen .*accept-incomplete/,
  )
  assert.ok((await backUp(true)).length > 0)
  // It still waits for its former standby.
  await assert.rejects(site.cluster.start(0), /it lacks commits .* cannot be recorded there/)
})

test('two primaries that each have writes of their own stop all work, until one is stopped', async (t) => {
  const pair = await startPostgresPair({ isSynchronous: false })
  servers.push(pair)
  const second = await startRelay(t, pair.standby.port)
  const route = (url: string) => url.replace(/\/\w+$/, `,${second.address}$&`)
  const site = await install(t, pair.primary.url, { route, settings: { 'cluster.lease': '3s' } })
  await site.work(10)
  second.cutWhen(() => true, 'end')
  await pair.holdBack()
  const promotedUrl = site.url.replace(`:${pair.primary.port}/`, `:${pair.standby.port}/`)
  await (
    await connect(t, pair.standby.url)
  )('SELECT pg_promote()')
  // As if a node that reached only this server had led there.
  const sql = await connect(t, promotedUrl)
  await sql('UPDATE settee_lease SET beat = beat + 1000000')
  await site.work(10)
  second.cutWhen(() => false, 'end')

  await until(() => site.node.context.notReadyReasons().length > 0)
  await untilOnlyIncident(site.node, 'twoPrimaries', /do not show which is current/)
  assert.equal(await readMetric(site.node, 'settee_cluster_database_conflicts'), 1)
  await assert.rejects(site.cluster.start(2), /each has writes that another lacks/)
  await pair.standby.kill()
  await untilNoIncident(site.node)
  await site.finish()
})
