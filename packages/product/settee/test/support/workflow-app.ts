/** Runs workflows as an application's own test would, with only the public API. */
import type { TestContext } from 'node:test'
import { until } from '@settee/test-support/until'
import { createApp, orchestrate, workflows, type Workflow } from '../../src/index.ts'
import { testApp } from '../../src/testing.ts'

export const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]

export function appOf(name: string, ...definitions: readonly Workflow[]) {
  return createApp({ name, stepDefaults: { retryForMs: Infinity } }).use(
    definitions.map((one) => orchestrate(one)),
  )
}

export async function runWorkflows(t: TestContext, ...definitions: readonly Workflow[]) {
  const options = { nondeterminism: 'fail', argv: ['--log.level=error'] } as const
  const test = await testApp(appOf('worker', ...definitions), options)
  t.after(() => test.stop())
  const advanceUntil = (check: () => unknown) => until(check, { onPoll: () => test.advance(500) })
  return {
    ...workflows(test.app.context),
    jump: test.jump.bind(test),
    add: test.add.bind(test),
    advanceUntil,
  }
}
