/** Starts an application whose jobs a test uses, with a real control plane. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { schedulerOf } from '@settee/scheduler/internal/module'
import { createApp, jobs, schedule, transactions } from '../../src/index.ts'
import { testApp } from '../../src/testing.ts'

export const quiet = ['--log.level=off']
export const [minuteMs, hourMs] = [60_000, 3_600_000]
export const range = (length: number) => Array.from({ length }, (_, i) => i)

export async function start(t: TestContext, ...modules) {
  const tested = await testApp(createApp({ name: 'shop' }).use(modules), quiet)
  t.after(() => tested.stop())
  const { context } = tested.app
  const client = jobs(context)
  const tx = transactions(context)
  const readIncidents = () =>
    tested.controlPlane.context.modules.flatMap(({ instance }) => [
      ...(instance.incidents?.() ?? []),
    ])
  return {
    ...tested,
    ...client,
    scheduler: schedulerOf(tested.controlPlane.context),
    readIncidents,
    commit: (work) => tx.run({ name: 'test' }, work),
    rollBack: (work) =>
      assert.rejects(
        tx.run({ name: 'test' }, async () => {
          await work()
          throw new Error('rolled back')
        }),
        /rolled back/,
      ),
    statusOf: async (name, id) => (await client.status(name, id))?.status,
  }
}

/** A job whose handler records its payloads. */
export function recording(name: string, options = {}, work = (_run): unknown => undefined) {
  const seen: unknown[] = []
  const module = schedule<unknown>(name, options, (run) => (seen.push(run.payload), work(run)))
  return [module, seen] as const
}

export const untilAborted = ({ signal }) =>
  new Promise((resolve) => signal.addEventListener('abort', resolve))
