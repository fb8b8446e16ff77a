/** Long steps on a real control plane with partitions and eviction. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import {
  defineWorkflow,
  orchestrate,
  retryAfter,
  workflowRequest,
  workflows,
} from '../src/index.ts'
import { callCommand } from './support/call-command.ts'
import {
  poll,
  range,
  startApp,
  startNodes,
  untilEven,
  untilSpread,
} from './support/partition-nodes.ts'

const database = await sharePostgres()
after(() => database.stop())

const echo = workflowRequest<number, number>('echo')

test('a long step delays no other partition, and keeps its progress through a stop and an eviction', async (t) => {
  const flags = ['--partitions=4', '--cluster.lease=30s', '--job.evict-after=1ms']
  const nodes = await startNodes(t, database.url, 1, flags)
  const node = nodes[0]!
  const seen: unknown[] = []
  const copy = defineWorkflow('copy', async (flow) => {
    flow.handle(echo, (value) => value)
    if (flow.id === 'waiting') return flow.sleep(3_600_000)
    if (flow.id !== 'long') return flow.sleep(500)
    await flow.step('pages', async ({ progress, report, attempt }) => {
      seen.push(progress)
      report(attempt)
      if (attempt === 1) await new Promise(() => {})
      if (attempt === 2) throw retryAfter(3_600_000)
    })
  })
  const deploy = () =>
    startApp(t, nodes, [orchestrate(copy, { workerConcurrency: 1 })], {
      flags: ['--job.drain-limit=1ms'],
    })
  await untilEven(nodes, 4)
  const worker = await deploy()
  await untilSpread(node, 'workflow:copy')
  const { start, result, request, cancel } = workflows(
    (await startApp(t, nodes, [], { name: 'client' })).context,
  )
  const timers = range(12).map(String)
  await start(copy, undefined, { id: 'long' })
  await poll(() => seen.length === 1)
  await Promise.all([...timers, 'waiting'].map((id) => start(copy, undefined, { id })))
  await Promise.all(timers.map((id) => result(copy, id)))
  assert.equal(await request(copy, 'waiting', echo, 7), 7)
  await cancel(copy, 'waiting')
  await assert.rejects(result(copy, 'waiting'), { code: 'SETTEE_WORKFLOW_FAILED' })

  await worker.stop()
  await deploy()
  await poll(async () =>
    /^settee_job_evicted_firings\S* 1$/m.test(await (await fetch(`${node.url}/metrics`)).text()),
  )
  await callCommand(node.url, 'workflow retry copy long')
  await result(copy, 'long')
  assert.deepEqual(seen, [undefined, 1, 2])
})
