/** Runs the files of deploy/monitoring with the real `promtool` and Prometheus. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { TestCluster } from '@settee/test-support/test-cluster'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import { createControlPlane } from '@settee/server'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { findGrafanaSchema, findPrometheus } from '@settee/test-support/monitoring-tools'
import { startProcess } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { parse, stringify } from 'yaml'
import { client, consume, createApp, defineContract, defineSaga, method } from '../src/index.ts'
import { defineWorkflow, tcc, workflows } from '../src/index.ts'
import { orchestrate, producer, sagas, serve, topic, transactions } from '../src/index.ts'
import type { RunningApp } from '../src/index.ts'
import { flagsOf, TestAuthority } from './support/authority.ts'

type Parsed = ReturnType<typeof parse>

const root = join(import.meta.dirname, '../../../..')
const folder = join(root, 'deploy/monitoring')
const run = promisify(execFile)
const read = (name: string): string => readFileSync(join(folder, name), 'utf8')
const metricsToken = 'm'.repeat(32)

test('promtool accepts the rules, and its tests cover each of them', async () => {
  const promtool = join(await findPrometheus(), 'promtool')
  await run(promtool, ['check', 'rules', '--lint-fatal', 'rules.yaml'], { cwd: folder })
  await run(promtool, ['test', 'rules', 'rules.test.yaml'], { cwd: folder })

  const tested = parse(read('rules.test.yaml')).tests.flatMap((one: Parsed) => [
    ...(one.alert_rule_test ?? []).filter((check: Parsed) => check.exp_alerts.length > 0),
    ...(one.promql_expr_test ?? []).filter((check: Parsed) => check.exp_samples.length > 0),
  ])
  const rules = parse(read('rules.yaml')).groups.flatMap((group: Parsed) => group.rules)
  assert.deepEqual(
    new Set(tested.map((check: Parsed) => check.alertname ?? check.expr)),
    new Set(rules.map((rule: Parsed) => rule.alert ?? rule.record)),
  )
})

test("the dashboard has the type that Grafana's schema declares", async (t) => {
  const types = join(await findGrafanaSchema(), 'node_modules/@grafana/schema')
  const dir = createTemporaryFolder(t)
  const compilerOptions = { strict: true, noEmit: true, skipLibCheck: true, types: [] }
  const paths = { schema: [join(types, 'dist/types/index.gen.d.ts')] }
  writeFileSync(
    join(dir, 'tsconfig.json'),
    JSON.stringify({ compilerOptions: { ...compilerOptions, paths } }),
  )
  // In JSON, the members of an enum are plain strings.
  writeFileSync(
    join(dir, 'check.ts'),
    `import type { Dashboard } from 'schema'
    type Json<T> = T extends string ? \`\${T}\` : T extends object ? { [K in keyof T]: Json<T[K]> } : T
    export const dashboard: Json<Dashboard> = ${read('dashboard.json')}`,
  )
  await run(join(root, 'node_modules/.bin/tsc'), ['--project', dir]).catch(({ stdout }) =>
    assert.fail(stdout),
  )
})

test('Prometheus scrapes a cluster, each query has data, and a stopped node fires its alert', async (t) => {
  const database = await startPostgres()
  const authority = new TestAuthority()
  t.after(() => database.stop())
  t.after(() => authority.remove())
  await using cluster = new TestCluster(database.url, createControlPlane())
  const secure = { ...authority.settingsOf('node'), token: 't'.repeat(32), 'log.level': 'error' }
  const nodes: RunningApp[] = []
  for (const i of [0, 1, 2]) {
    nodes.push(await cluster.start(i, { ...secure, 'metrics-token': metricsToken }))
  }
  const leader = await cluster.leader()
  const urls = nodes.map(({ listeners }) => listeners.find(({ name }) => name === 'http')!.address)
  const query = await startPrometheus(t, urls, authority.root.cert)
  await using shop = await startShop({ ...secure, url: urls.join() })

  const dashboard = JSON.parse(read('dashboard.json'))
  const targets = dashboard.panels.flatMap((panel: Parsed) => panel.targets ?? [])
  assert.ok(targets.length > 0)
  for (const { expr } of targets) {
    const filled = expr.replaceAll('$cluster', 'settee').replaceAll('$__rate_interval', '1m')
    const hasData = async () => (await query(filled)).some(({ value }) => value[1] !== 'NaN')
    await until(hasData, { what: expr, intervalMs: 100, onPoll: () => shop.sell() })
  }

  const valuesOf = async (expr: string) => (await query(expr)).map(({ value }) => Number(value[1]))
  const waitFor = (expr: string) =>
    until(async () => (await query(expr)).length > 0, { what: expr, intervalMs: 100 })
  // Followers apply the same journal, but must not count.
  await waitFor(`sum(settee_saga_ended_total) == ${shop.sagaCount()}`)
  await waitFor('settee_ready{job="shop"} == 1')
  await waitFor('settee:ready_nodes == 3 unless on () ALERTS{alertname=~".*(Missing|NoLeader)"}')
  assert.deepEqual(await valuesOf('sum(settee_saga_started_total)'), [shop.sagaCount()])

  await nodes.find((node) => node !== leader)!.stop()
  await waitFor('ALERTS{alertname="SetteeNodeMissing", alertstate="firing"}')
  assert.deepEqual(await valuesOf('settee:ready_nodes'), [2])
  assert.deepEqual(await valuesOf('ALERTS{alertname="SetteeNoLeader"}'), [])
})

/** Uses the shipped files, with other targets and shorter times. Returns a function for queries. */
async function startPrometheus(t: TestContext, urls: string[], ca: string) {
  const dir = createTemporaryFolder(t)
  const config = { ...parse(read('scrape.yaml')), global: { evaluation_interval: '500ms' } }
  const [job] = config.scrape_configs
  job.static_configs[0].targets = urls.map((url) => new URL(url).host)
  job.scrape_interval = '1s'
  writeFileSync(join(dir, 'scrape.yaml'), stringify(config))
  writeFileSync(join(dir, 'rules.yaml'), read('rules.yaml').replaceAll(/for: \w+/g, 'for: 1s'))
  writeFileSync(join(dir, 'ca.crt'), ca)
  writeFileSync(join(dir, 'metrics-token'), `${metricsToken}\n`)
  const address = `127.0.0.1:${await freePort()}`
  startProcess(t, join(await findPrometheus(), 'prometheus'), [
    `--config.file=${join(dir, 'scrape.yaml')}`,
    `--storage.tsdb.path=${join(dir, 'data')}`,
    `--web.listen-address=${address}`,
    '--scrape.discovery-reload-interval=100ms',
  ])
  const isReady = () =>
    fetch(`http://${address}/-/ready`).then(
      ({ ok }) => ok,
      () => false,
    )
  await until(isReady, { intervalMs: 50 })
  return async (expr: string): Promise<{ value: [number, string] }[]> => {
    const response = await fetch(`http://${address}/api/v1/query?query=${encodeURIComponent(expr)}`)
    const { data, error } = (await response.json()) as Parsed
    assert.equal(error, undefined, expr)
    return data.result
  }
}

/** An application that uses every service on the dashboard. */
async function startShop(settings: Record<string, string>) {
  const contract = defineContract('shop.Stock', { take: method<void, void>({ timeoutMs: 60_000 }) })
  const orders = topic<string>('orders')
  const deliver = defineSaga<string>('deliver').step('pack', { kind: 'retriable', run() {} })
  const renew = defineWorkflow('renew', async () => {})
  const app = await createApp({ name: 'shop' })
    .use(serve(contract, { take() {} }))
    .use(consume(orders, () => {}))
    .use(orchestrate(deliver))
    .use(orchestrate(renew))
    .start({ argv: flagsOf({ ...settings, 'observe.metrics-every': '1s' }) })
  const ctx = app.context
  const [stock, tx, { send }, { start, result }] = [
    client(ctx, contract),
    transactions(ctx),
    producer(ctx),
    sagas(ctx),
  ]
  const renewals = workflows(ctx)
  // A message alone needs no registration, because the commit carries it.
  const hold = tcc(tx, { name: 'hold', try: (order: object) => order, confirm() {}, cancel() {} })
  let sagaCount = 0
  return {
    sagaCount: () => sagaCount,
    async sell() {
      await stock.take()
      await tx.run({ name: 'sell' }, () => hold({}).then(() => send(orders, 'tea')))
      await result(deliver, (await start(deliver, 'tea')).id)
      sagaCount++
      await renewals.start(renew, undefined)
    },
    [Symbol.asyncDispose]: () => app.stop(),
  }
}
