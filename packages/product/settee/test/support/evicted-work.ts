/** Sagas and workflows that wait in the table, for tests of backup and restore. */
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import type { RunningApp } from '@settee/boot'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import { createApp, defineSaga, defineWorkflow, orchestrate } from '../../src/index.ts'
import { sagaEvent, sagas, workflowEvent, workflows } from '../../src/index.ts'

const approved = sagaEvent<string>('approved')
const payout = defineSaga<string>('payout')
  .step('echo', { run: ({ input }) => input, compensate: () => {} })
  .waitFor('approval', approved)

const poked = workflowEvent<boolean>('poked')
/** Returns its input, from the recorded result of its first step, once the event is true. */
const echo = defineWorkflow('echo', async (flow, input: string) => {
  const result = await flow.step('echo', () => input)
  while (!(await flow.waitFor(poked)));
  return result
})

/** Workflow 0 has several rows, of several pieces each. */
const inputOf = (index: number): string => `${index}:é`.repeat(index === 0 ? 200_000 : 300)

/** The settings of a control plane that evicts waiting work at once. */
export const evicting = { 'mq.min-free': 0, 'cluster.lease': '30s', 'job.evict-after': '1ms' }

export async function untilEvicted(plane: RunningApp, count: number): Promise<void> {
  const read = async () => (await fetch(`${listenerAddressOf(plane)}/metrics`)).text()
  await until(async () => (await read()).includes(`\nsettee_job_evicted_firings ${count}\n`))
}

export async function download(plane: RunningApp, path: string, options = {}): Promise<void> {
  const response = await fetch(`${listenerAddressOf(plane)}/api/v1/backup/file`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...options, by: 'ada' }),
  })
  if (!response.ok) throw new Error(await response.text())
  await writeFile(path, response.body!)
}

/** Connects an application that has `count` workflows and one saga. */
export async function connect(held: AsyncDisposableStack, url: string, count: number) {
  const argv = [`--url=${url}`, '--log.level=error', '--observe.traces=false']
  const app = await createApp({ name: 'bank' })
    .use([orchestrate(payout), orchestrate(echo)])
    .start({ argv })
  held.defer(() => app.stop())
  const [saga, workflow] = [sagas(app.context), workflows(app.context)]
  const indexes = Array.from({ length: count }, (_, index) => index)
  return {
    async start(): Promise<void> {
      await saga.start(payout, inputOf(1), { id: 'one' })
      await Promise.all(indexes.map((i) => workflow.start(echo, inputOf(i), { id: `w${i}` })))
    },
    /** Wakes a workflow, which then waits again and replaces its row. */
    poke: (index: number) => workflow.signal(echo, `w${index}`, poked, false),
    /** Ends all of them, and checks that their histories were complete. */
    async finish(): Promise<void> {
      await saga.signal(payout, 'one', approved, 'yes')
      await Promise.all(indexes.map((i) => workflow.signal(echo, `w${i}`, poked, true)))
      assert.equal((await saga.result(payout, 'one')).echo, inputOf(1))
      for (const i of indexes) assert.ok((await workflow.result(echo, `w${i}`)) === inputOf(i))
    },
  }
}
