/** Workflows whose messages cross partitions, and backups of their cluster. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import type { TestContext } from 'node:test'
import type { RunningApp } from '@settee/boot'
import { orchestrate } from '@settee/saga'
import { defineWorkflow, workflowEvent, workflows } from '@settee/workflow'
import { listenerAddressOf } from './nodes.ts'
import { startApp } from './partitions.ts'

const go = workflowEvent<null>('go')
const paid = workflowEvent<string>('paid')

/** Returns the names that it has received before an empty one. */
const account = defineWorkflow('account', async (flow) => {
  const names: string[] = []
  for (let name; (name = await flow.waitFor(paid)) !== '';) names.push(name)
  return names
})
const payment = defineWorkflow('payment', async (flow, name: string) => {
  await flow.signal(account, 'account', paid, name)
  return name
})
const order = defineWorkflow('order', async (flow, id: string) => {
  await flow.waitFor(go)
  return Promise.all(paymentsOf(id).map((name) => flow.child(payment, name)))
})

function paymentsOf(id: string): string[] {
  return [`${id}/a`, `${id}/b`]
}

export async function startShop(t: TestContext, nodes: readonly RunningApp[]) {
  const app = await startApp(t, nodes, [
    orchestrate(account),
    orchestrate(payment),
    orchestrate(order),
  ])
  const { start, signal, result } = workflows(app.context)
  const release = (id: string) => signal(order, id, go, null, { signalId: 'go' })
  return {
    stop: () => app.stop(),
    openAccount: () => start(account, undefined, { id: 'account' }),
    place: (id: string) => start(order, id, { id }),
    release,
    result: (id: string) => result(order, id),
    /** Ends these orders, which must exist, and checks that each payment has arrived once. */
    async finish(ids: readonly string[]): Promise<void> {
      for (const { isDuplicate } of await Promise.all(ids.map((id) => start(order, id, { id }))))
        assert.equal(isDuplicate, true)
      // An order that has ended may refuse the signal.
      await Promise.allSettled(ids.map(release))
      assert.deepEqual(await Promise.all(ids.map((id) => result(order, id))), ids.map(paymentsOf))
      await signal(account, 'account', paid, '')
      const names = await result(account, 'account')
      assert.deepEqual(names.toSorted(), ids.flatMap(paymentsOf).toSorted())
    },
  }
}

export async function download(node: RunningApp, path: string): Promise<void> {
  const response = await fetch(`${listenerAddressOf(node)}/api/v1/backup/file`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ by: 'ada' }),
  })
  if (!response.ok) throw new Error(await response.text())
  await writeFile(path, response.body!)
}

/** The lease is long, so that a starved machine causes no change of leader. */
export const evicting = { 'job.evict-after': '1ms', 'cluster.lease': '60s', 'mq.min-free': '0' }
