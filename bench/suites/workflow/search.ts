/**
 * The case `search`: `list()` by one attribute, on a control plane with 10,000 workflows and on one
 * with 1,000,000, in turns. Each search has three matches, which are spread over the whole range.
 */
import assert from 'node:assert/strict'
import type { BenchOptions, Report } from '@settee/bench'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createApp, defineWorkflow, workflows } from 'settee'
import manifest from '../../package.json' with { type: 'json' }
import { fill, type Place } from './search-fill.ts'

const order = defineWorkflow('order', async () => {})
const matchCount = 3
const maxRatio = 3
const row = { system: 'settee', version: manifest.version, ours: true }

export async function measureSearch(report: Report, { quick }: BenchOptions): Promise<void> {
  const sizes = [10_000, quick ? 100_000 : 1_000_000]
  const [warmUpCount, searchCount] = quick ? [4, 11] : [20, 51]
  for (const place of ['waiting', 'archived'] as const) {
    await using stack = new AsyncDisposableStack()
    const planes = []
    for (const size of sizes)
      planes.push({ size, search: await prepare(stack, place, size), times: [] as number[] })
    for (let i = 0; i < warmUpCount + searchCount; i++)
      for (const { search, times } of planes) times.push(await search(i))
    const medians = planes.map(
      ({ times }) => times.slice(warmUpCount).sort((a, b) => a - b)[searchCount >> 1]!,
    )
    for (const [i, p50Ms] of medians.entries()) {
      const figures = { p50Ms, costRatio: p50Ms / medians[0]! }
      report.add({ ...row, case: `search, ${sizes[i]!.toLocaleString('en')} ${place}`, figures })
      assert.ok(
        quick || figures.costRatio <= maxRatio,
        `a search of ${place} workflows takes ${figures.costRatio} times as long`,
      )
    }
  }
}

/** Returns a function that searches for another customer in each round, and returns its time in ms. */
async function prepare(stack: AsyncDisposableStack, place: Place, size: number) {
  const settings = { data: createTemporaryFolder(stack) }
  const plane = await startControlPlane(stack, createControlPlane(), { settings })
  const customerCount = Math.ceil(size / matchCount)
  await fill(plane.context, place, size, customerCount)
  const app = await createApp({ name: 'bench' }).start({
    argv: ['--url', plane.url, '--log.level=error'],
  })
  stack.defer(() => app.stop())
  const { list } = workflows(app.context)
  return async (round: number): Promise<number> => {
    const customer = `customer-${(round * 104_729) % (customerCount - matchCount)}`
    const startMs = performance.now()
    const { items, next } = await list(order, { attributes: { customer } })
    const tookMs = performance.now() - startMs
    assert.deepEqual([items.length, next], [matchCount, undefined])
    return tookMs
  }
}
