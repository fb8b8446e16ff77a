import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { defineModule, type RunningApp } from '@settee/boot'
import { TestCluster } from '@settee/test-support/test-cluster'
import { sharePostgres } from '@settee/databases/shared'
import { defineSaga, orchestrate, sagas } from '@settee/saga'
import { job, jobs, schedule } from '@settee/scheduler'
import { until } from '@settee/test-support/until'
import { defineWorkflow, workflowEvent, workflows } from '@settee/workflow'
import { createControlPlane } from '../../src/index.ts'
import { call } from '../support/nodes.ts'
import {
  addressOf,
  listPartitions,
  startApp,
  startNodes,
  untilLeading,
} from '../support/partitions.ts'

interface WorkflowPage {
  readonly count: number
  readonly items: readonly { readonly id: string }[]
  readonly next: string | null
}

const database = await sharePostgres()
after(() => database.stop())

const range = (length: number) => Array.from({ length }, (_, i) => i)
const clients = defineModule({
  name: 'clients',
  summary: 'Creates the clients while the application starts.',
  create(ctx) {
    jobs(ctx)
    sagas(ctx)
    workflows(ctx)
    return {}
  },
})
const go = workflowEvent<number>('go')

function defineFamily(steps: string[]) {
  const child = defineWorkflow('child', (flow, name: string) =>
    flow.step('work', () => void steps.push(name)).then(() => name.length),
  )
  const parent = defineWorkflow('parent', async (flow, name: string) => {
    const value = await flow.waitFor(go)
    const lengths = await Promise.all(range(3).map((i) => flow.child(child, `${name}/${i}`)))
    return value + lengths.length
  })
  return { parent, modules: [clients, orchestrate(parent), orchestrate(child)] }
}

/** The pages of the list have each parent once, and its id finds it. */
async function checkQueries(node: RunningApp, count: number): Promise<void> {
  const ids: string[] = []
  for (let before: string | null = 'stuck.0'; before !== null;) {
    const page: WorkflowPage = await call(node, `GET /workflow/workflows?limit=10&before=${before}`)
    assert.equal(page.count, count)
    ids.push(...page.items.map(({ id }) => id))
    await call(node, `GET /workflow/workflows/parent/${ids.at(-1)}`)
    before = page.next
  }
  assert.deepEqual([ids.length, new Set(ids).size], [count, count])
}

test('a running cluster grows, and its work survives moves of the leaders', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const nodes = await startNodes(cluster, 3)
  const steps: string[] = []
  const { parent, modules } = defineFamily(steps)
  const app = await startApp(t, nodes, modules)
  const { start, signal, result, status } = workflows(app.context)
  const startAll = (prefix: string) =>
    Promise.all(range(12).map((i) => start(parent, `${prefix}${i}`, { id: `${prefix}${i}` })))

  await startAll('one-')
  await call(nodes[0]!, 'POST /partition/grow', { count: 3 })
  await untilLeading(nodes, [1, 1, 1])
  await startAll('three-')
  await call(nodes[0]!, 'POST /partition/grow', { count: 6 })
  await untilLeading(nodes, [2, 2, 2])
  assert.deepEqual((await listPartitions(nodes[0]!)).spread, ['workflow:child', 'workflow:parent'])
  await startAll('six-')
  const prefixes = ['one-', 'three-', 'six-']
  for (const prefix of prefixes)
    assert.ok(
      (await startAll(prefix)).every((one) => one.isDuplicate === true),
      prefix,
    )
  await checkQueries(nodes[1]!, 36)
  assert.equal((await status(parent, 'six-1')).status, 'running')

  await call(nodes[0]!, 'POST /partition/drain', { address: addressOf(nodes[2]!) })
  await untilLeading(nodes, [3, 3, 0])
  await call(nodes[0]!, 'POST /partition/resume', { address: addressOf(nodes[2]!) })
  await untilLeading(nodes, [2, 2, 2])

  const ids = prefixes.flatMap((prefix) => range(12).map((i) => `${prefix}${i}`))
  await Promise.all(ids.map((id) => signal(parent, id, go, 4)))
  await nodes[1]!.stop()
  assert.deepEqual(
    await Promise.all(ids.map((id) => result(parent, id))),
    ids.map(() => 7),
  )
  assert.deepEqual(steps.toSorted(), ids.flatMap((id) => range(3).map((i) => `${id}/${i}`)).sort())
  await untilLeading([nodes[0]!, nodes[2]!], [3, 3])
  await app.stop()
  assert.deepEqual(cluster.failures, [])
})

test('limits and order hold across partitions, also a limit that is added later', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  const nodes = await startNodes(cluster, 2, { partitions: '4' })
  const [free, ordered] = [job<number>('free'), job<number>('ordered')]
  const done = { free: [] as number[], ordered: [] as number[] }
  let [runningCount, peak] = [0, 0]
  const runFree = async ({ payload }: { payload: number }) => {
    peak = Math.max(peak, ++runningCount)
    await sleep(2)
    runningCount--
    done.free.push(payload)
  }
  const refund = defineSaga<number>('refund').step('pay', { run: () => 1, kind: 'retriable' })
  const app = await startApp(t, nodes, [
    clients,
    orchestrate(refund),
    schedule(free, { workerConcurrency: 3 }, runFree),
    schedule(ordered, { overlap: 'queue' }, ({ payload }) => void done.ordered.push(payload)),
  ])
  await untilLeading(nodes, [2, 2])
  await until(async () => (await listPartitions(nodes[0]!)).spread.length === 2)
  const { enqueue } = jobs(app.context)
  const enqueueFree = (from: number) =>
    Promise.all(range(20).map((i) => enqueue(free, from + i, { id: `free-${from + i}` })))

  await Promise.all([enqueueFree(0), ...range(20).map((i) => enqueue(ordered, i))])
  await until(() => done.free.length === 20 && done.ordered.length === 20)
  assert.deepEqual(done.ordered, range(20))
  assert.ok(peak <= 3, `${peak} runs at once`)
  for (const i of range(8)) {
    const { id } = await sagas(app.context).start(refund, i)
    assert.equal((await sagas(app.context).result(refund, id)).pay, 1)
  }

  await app.stop()
  const starter = await startApp(t, nodes, [clients])
  await Promise.all(
    range(20).map((i) => jobs(starter.context).enqueue(free, 20 + i, { id: `free-${20 + i}` })),
  )
  await call(nodes[0]!, 'POST /job/jobs/free/edit', { concurrency: 1 })
  await until(async () => (await listPartitions(nodes[0]!)).gathered.includes('free'))
  const again = await Promise.all(
    range(60).map((i) => jobs(starter.context).enqueue(free, i, { id: `free-${i}` })),
  )
  assert.deepEqual(
    again.map((one) => one.isDuplicate === true),
    range(60).map((i) => i < 40),
  )
  peak = 0
  const worker = await startApp(t, nodes, [schedule(free, { workerConcurrency: 3 }, runFree)])
  await until(() => done.free.length === 60)
  assert.equal(peak, 1)
  assert.deepEqual(
    done.free.toSorted((one, other) => one - other),
    range(60),
  )
  await Promise.all([worker.stop(), starter.stop()])
  assert.deepEqual(cluster.failures, [])
})

test('a bad address of a journal ends the start, and a port in use does not stop a growth', async (t) => {
  await using cluster = new TestCluster(database.url, createControlPlane())
  await assert.rejects(startNodes(cluster, 1, { 'partition.journals': '3:postgres://db/settee' }), {
    code: 'SETTEE_CLUSTER_BAD_OPTION',
  })
  const other = createServer().listen(0, '127.0.0.1')
  t.after(() => other.close())
  await once(other, 'listening')
  const port = String((other.address() as AddressInfo).port)
  const nodes = await startNodes(cluster, 1, { 'partition.port': port })
  await call(nodes[0]!, 'POST /partition/grow', { count: 2 })
  await untilLeading(nodes, [2])
  assert.ok(!nodes[0]!.listeners.some(({ name }) => name === 'partition'))
  assert.deepEqual(cluster.failures, [])
})
