/** Deploys the template `single` again and again under load, and audits the result. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { onCleanUp } from '@settee/test-support/owner'
import { untilWith } from '@settee/test-support/until'
import pg from 'pg'
import { audit, type Evidence } from './audit.ts'
import { isReady, Platform, type Instance } from './platform.ts'
import { createObservedProject, listRuns } from './project.ts'

const ordersPerInstance = 80
const longestPaymentGap = `SELECT (extract(epoch FROM max(gap)) * 1000)::integer AS ms
  FROM (SELECT paid_at - lag(paid_at) OVER (ORDER BY paid_at) AS gap FROM payments) gaps`

/** How a platform replaces an instance. */
type Replacement = (platform: Platform, old: Instance) => Promise<void>

/** The old instance is stopped only when the new one is ready. */
export const rollOver: Replacement = async (platform, old) => {
  await platform.startInstance()
  await untilWith({ intervalMs: 50 })(async () => !(await isReady(old)))
  assert.equal(await platform.removeInstance(old, 'SIGTERM'), 0, old.process.stderr)
  assert.doesNotMatch(old.process.stderr, /"level":"error".*has taken over/)
}

/** As when Kubernetes evicts a pod. */
export const stopWhileStarting: Replacement = async (platform, old) => {
  const [code] = await Promise.all([
    platform.removeInstance(old, 'SIGTERM'),
    platform.startInstance(),
  ])
  assert.equal(code, 0, old.process.stderr)
}

export const crash: Replacement = async (platform, old) => {
  await platform.removeInstance(old, 'SIGKILL')
  await platform.startInstance()
}

export async function deployUnderLoad(t: TestContext, replacements: readonly Replacement[]) {
  const postgres = await sharePostgres()
  onCleanUp(t, () => postgres.stop())
  const pool = new pg.Pool({ connectionString: postgres.url })
  onCleanUp(t, () => pool.end())
  const platform = new Platform(t, await createObservedProject(t), postgres.url)
  const { instances, accepted } = platform
  const explain = () => instances.at(-1)!.process.stderr.slice(-4000)
  const until = untilWith({ intervalMs: 250, explain })
  const serveOrders = (goal = accepted.length + ordersPerInstance) =>
    until(() => accepted.length >= goal)

  await platform.startInstance()
  // The audit expects every firing from the first one on.
  await until(async () => (await pool.query('SELECT FROM reports')).rowCount)
  const endLoad = platform.startLoad()
  await serveOrders()
  for (const replace of replacements) {
    await replace(platform, instances.at(-1)!)
    await serveOrders()
  }
  await endLoad()

  const endedAt = Date.now()
  const listAllRuns = () => instances.map(({ process }) => listRuns(process.stdout))
  const collect = (): Evidence => ({ accepted, endedAt, runs: listAllRuns().flat() })
  const assertAudit = async () => assert.deepEqual((await audit(pool, collect())).slice(0, 20), [])
  await until(() => assertAudit().then(() => true), { retriesErrors: true, intervalMs: 1000 })
  // Work that is still open could double an effect after the audit.
  await until(() => assertIdle(platform).then(() => true), { retriesErrors: true })
  assert.equal(await platform.removeInstance(instances.at(-1)!, 'SIGTERM'), 0)
  await assertAudit()

  const report = {
    deployments: replacements.length,
    orders: accepted.length,
    ...countRuns(listAllRuns()),
    failedRequests: platform.failures,
    longestRequestGapMs: platform.longestGapMs,
    longestPaymentGapMs: (await pool.query(longestPaymentGap)).rows[0].ms,
  }
  t.diagnostic(JSON.stringify(report))
  assert.ok(report.messagesCarriedOver > 0, 'no deployment has found a message in the queue')
  for (const status of Object.keys(platform.failures)) assert.match(status, /^(503|none)$/)
  return { pool, evidence: collect() }
}

async function assertIdle(platform: Platform): Promise<void> {
  assert.partialDeepStrictEqual(await platform.readConsole('mq/lag'), [{ lag: 0, deadCount: 0 }])
  const [checkout] = await platform.readConsole<{ counts: object }>('workflow/definitions')
  assert.partialDeepStrictEqual(checkout!.counts, { open: 0, stuck: 0 })
  assert.deepEqual(await platform.readConsole('system/incidents'), [])
}

function countRuns(runsByInstance: readonly string[][]) {
  const count = (prefix: string) => {
    const runs = runsByInstance.flat().filter((key) => key.startsWith(prefix))
    const { size } = new Set(runs)
    return { done: size, repeated: runs.length - size }
  }
  // An instance has handled these messages without running a step of their order.
  const carriedOver = runsByInstance.flatMap((runs) => {
    const orders = new Set(runs.map((key) => key.split('/')[1]))
    return runs.filter((key) => key.startsWith('order-paid/') && !orders.has(key.split('/')[2]))
  })
  return {
    steps: count('workflow '),
    messages: count('order-paid/'),
    firings: count('job '),
    messagesCarriedOver: carriedOver.length,
  }
}
