// covers: workflow durable scheduler
/** A control plane of 0.3.0 would ignore attributes and the filters, so an application must notice it. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { until } from '@settee/test-support/until'
import { createApp, defineWorkflow, orchestrate, workflows } from 'settee'
import { checkOut } from '../src/checkout.ts'
import { anyPorts, startControlPlane } from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder } from '../src/releases.ts'

const old = await checkOut(readReleaseCommits().get('0.3.0')!)
after(() => old.remove())

const attributes = { customer: 'ada' }
const order = defineWorkflow('order', async (flow) => flow.setAttributes(attributes))

test('a start and a filter are refused by name, and a workflow waits', async () => {
  using folder = createTemporaryFolder()
  const args = ['server', `--data=${folder.path}`, ...anyPorts]
  await using plane = await startControlPlane(args, { root: old.path })
  await using stack = new AsyncDisposableStack()
  const app = await createApp({ name: 'shop' })
    .use(orchestrate(order))
    .start({ argv: ['--url', plane.url, '--log.level=error'] })
  stack.defer(() => app.stop())
  const { start, list } = workflows(app.context)
  const refusal = { code: 'SETTEE_WORKFLOW_UNSUPPORTED' }
  await assert.rejects(start(order, undefined, { attributes }), refusal)
  await assert.rejects(list(order, { attributes }), refusal)
  await assert.rejects(list(order, { errorCode: 'ECONNREFUSED' }), refusal)
  await start(order)
  const problem = await until(async () => (await list(order)).items[0]?.problem, {
    intervalMs: 100,
  })
  assert.match(problem, /attributes need a control plane of 0\.4\.0/)
})
