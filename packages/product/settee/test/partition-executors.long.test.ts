/** XXL-Job executors on a cluster with partitions. They talk only to the leader of partition 0. */
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { job, jobs, schedule } from '../src/index.ts'
import { callApi, poll, range, startApp, startNodes } from './support/partition-nodes.ts'
import { untilEven, untilSpread, type PartitionNode } from './support/partition-nodes.ts'

const database = await sharePostgres()
after(() => database.stop())

const limit = 24
const flags = ['--cluster.lease=10s', '--xxl.enabled', `--xxl.concurrency=${limit}`]
const invoice = job<string>('invoice')

/** Only an ordinary worker can declare a job in code. */
async function declare(t: TestContext, nodes: readonly PartitionNode[]): Promise<void> {
  const app = await startApp(t, nodes, [schedule(invoice, {}, () => {})])
  await poll(async () => JSON.stringify(await callApi(nodes[0]!, '/job/jobs')).includes('invoice'))
  await app.stop()
}

/** Its runs last until `release` is called. */
async function startExecutor(t: TestContext, nodes: readonly PartitionNode[]) {
  const runs: { payload: number; partition: number; isAborted: () => boolean }[] = []
  const { promise, resolve } = Promise.withResolvers<void>()
  t.after(() => resolve())
  const handler = schedule(
    invoice,
    { workerConcurrency: 100 },
    ({ payload, fencingToken: token, signal }) => {
      runs.push({
        payload: Number(payload),
        partition: token % 64,
        isAborted: () => signal.aborted,
      })
      return promise
    },
  )
  const admins = nodes.map(({ xxlPort }) => `http://127.0.0.1:${xxlPort}`)
  const app = await startApp(t, nodes, [handler], { flags: [`--job.xxl-admin=${admins.join()}`] })
  return { runs, release: resolve, stop: () => app.stop() }
}

async function startProducer(t: TestContext, nodes: readonly PartitionNode[]) {
  const app = await startApp(t, nodes, [], { name: 'checkout' })
  const enqueue = (numbers: readonly number[]) =>
    Promise.all(
      numbers.map((i) => jobs(app.context).enqueue(invoice, String(i), { id: `invoice-${i}` })),
    )
  return { enqueue, stop: () => app.stop() }
}

function untilSucceeded(node: PartitionNode, count: number) {
  return poll(async () => {
    const path = '/job/jobs/invoice/firings?limit=100'
    const { items } = await callApi<{ items: { status: string }[] }>(node, path)
    return (
      items.filter(({ status }) => ['succeeded', 'wasLate', 'wasLong'].includes(status)).length ===
      count
    )
  })
}

const payloadsOf = (runs: readonly { payload: number }[]): number[] =>
  runs.map(({ payload }) => payload).sort((one, other) => one - other)

test('an executor gets the firings that were spread before it appeared', async (t) => {
  const nodes = await startNodes(t, database.url, 2, [...flags, '--partitions=4'])
  await untilEven(nodes, 4)
  await declare(t, nodes)
  await untilSpread(nodes[0]!, 'invoice')
  const producer = await startProducer(t, nodes)
  await producer.enqueue(range(60))

  const executor = await startExecutor(t, nodes)
  await poll(() => executor.runs.length >= limit)
  await callApi(nodes[0]!, '/job/jobs')
  assert.equal(executor.runs.length, limit)
  executor.release()
  await untilSucceeded(nodes[0]!, 60)
  assert.deepEqual(payloadsOf(executor.runs), range(60))
  assert.deepEqual(new Set(executor.runs.map(({ partition }) => partition)), new Set(range(4)))
  await Promise.all([executor.stop(), producer.stop()])
})

test('runs on an executor outlast a growth, and the loss of the node that sent them', async (t) => {
  const nodes = await startNodes(t, database.url, 2, flags)
  await declare(t, nodes)
  const [executor, producer] = [await startExecutor(t, nodes), await startProducer(t, nodes)]
  await producer.enqueue([0])
  await poll(() => executor.runs.length === 1)

  await callApi(nodes[0]!, '/partition/grow', { count: 4 })
  await untilEven(nodes, 4)
  await untilSpread(nodes[0]!, 'invoice')
  await producer.enqueue(range(20))
  await poll(() => executor.runs.length === 20)
  const partitions = executor.runs.slice(1).map(({ partition }) => partition)
  assert.deepEqual(new Set(partitions), new Set(range(4)))

  await nodes[0]!.process.kill()
  await untilEven([nodes[1]!], 4)
  await producer.enqueue([20])
  await poll(() => executor.runs.length >= 21)
  assert.ok(executor.runs.every(({ isAborted }) => !isAborted()))
  executor.release()
  await untilSucceeded(nodes[1]!, 21)
  assert.deepEqual(payloadsOf(executor.runs), range(21))
  await Promise.all([executor.stop(), producer.stop()])
})
