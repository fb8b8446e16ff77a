/** Workflows whose attributes are easy to confuse, and the search for them in a database. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestCluster } from '@settee/test-support/test-cluster'
import { orchestrate } from '@settee/saga'
import { until } from '@settee/test-support/until'
import { defineWorkflow, workflowEvent, workflows, type Workflows } from '@settee/workflow'
import { createControlPlane } from '../../src/index.ts'
import { call } from './nodes.ts'
import { forgetEndedWork } from './partitioned-flows.ts'
import { startApp, startNodes } from './partitions.ts'

// prettier-ignore
export const values = [
  2n ** 63n - 1n, 2n ** 63n - 2n, 'ada', 'Ada', 'ada ', '', '\u00e9', 'e\u0301', '😀', '😁', 'a\0b', '\ud800', '\\ud800',
  '%', 'a,b="c"\n', '元'.repeat(256),
]
const go = workflowEvent<void>('go')

/** The first one fails, with a record that a table stores in parts. */
export const invoice = defineWorkflow(
  'invoice',
  async (flow) => {
    await flow.waitFor(go)
    flow.setAttributes({ stage: 'sent' })
    if (flow.id !== '0') return
    await flow.step('render', () => 'x'.repeat(70_000))
    const error = Object.assign(new Error('declined'), { code: 'CARD_DECLINED' })
    await flow.step('charge', () => Promise.reject(error), { refusesOn: [error.code] })
  },
  { stepDefaults: { retryForMs: Infinity } },
)

export async function startInvoices({ start }: Workflows): Promise<void> {
  for (const [i, value] of values.entries())
    await start(invoice, undefined, { id: `${i}`, attributes: { shop: 'one', 客户: value } })
}

export async function endInvoices({ signal, result }: Workflows): Promise<void> {
  for (const i of values.keys()) await signal(invoice, `${i}`, go, undefined)
  await Promise.allSettled(values.map((_, i) => result(invoice, `${i}`)))
}

export async function checkValues({ list }: Workflows): Promise<void> {
  for (const [i, value] of values.entries()) {
    const { items } = await list(invoice, { attributes: { shop: 'one', 客户: value } })
    assert.deepEqual(
      items.map((one) => [one.id, one.attributes!['客户']]),
      [[`${i}`, String(value)]],
    )
  }
}

export async function checkEnded(client: Workflows): Promise<void> {
  await checkValues(client)
  const failed = await client.list(invoice, { errorCode: 'CARD_DECLINED' })
  assert.deepEqual(
    failed.items.map(({ id }) => id),
    ['0'],
  )
  const options = { attributes: { stage: 'sent' }, limit: 10 }
  const first = await client.list(invoice, options)
  const second = await client.list(invoice, { ...options, cursor: first.next })
  const ids = [...first.items, ...second.items].map(({ id }) => Number(id))
  assert.deepEqual(
    ids.sort((one, other) => one - other),
    [...values.keys()],
  )
}

export function testAttributesInDatabase(database: {
  url: string
  sql: (text: string) => Promise<unknown[][]>
}): void {
  test('the table and its views have the exact attributes, until they are erased or too old', async (t) => {
    await using cluster = new TestCluster(database.url, createControlPlane())
    const sql = async (select: string, condition = '1 = 1') =>
      (
        await database.sql(`SELECT ${select} WHERE cluster = '${cluster.name}' AND ${condition}`)
      ).join(' ')
    const untilCount = (source: string, count: number) =>
      until(async () => (await sql(`count(*) FROM ${source}`).catch(String)) === `${count}`, {
        intervalMs: 100,
      })
    const nodes = await startNodes(cluster, 1, {})
    const app = await startApp(t, nodes, [orchestrate(invoice)])
    const client = workflows(app.context)
    await startInvoices(client)
    await checkValues(client)
    await endInvoices(client)
    await untilCount('settee_workflow_attributes', 3 * values.length)
    await forgetEndedWork(nodes)
    await checkEnded(client)
    const findAda = () =>
      sql('id FROM settee_workflow_attributes', "attribute = '客户' AND value = 'ada'")
    assert.equal(await findAda(), '2')
    assert.equal(await sql('id, error_code FROM settee_workflow_errors'), '0,CARD_DECLINED')
    await call(nodes[0]!, 'POST /workflow/workflows/invoice/2/erase', {})
    assert.equal(await findAda(), '')
    await untilCount('settee_archive_workflow_attribute', 3 * values.length - 3)
    await app.stop()
    await nodes[0]!.stop()
    await startNodes(cluster, 1, { 'workflow.archive-age': '1ms' })
    await untilCount('settee_archive_workflow_attribute', 0)
  })
}
