/** A cluster with partitions inside the process of a test, and applications on it. */
import type { TestContext } from 'node:test'
import { createApp, type Module, type RunningApp } from '@settee/boot'
import type { TestCluster } from '@settee/test-support/test-cluster'
import { jobSettings } from '@settee/scheduler'
import { until } from '@settee/test-support/until'
import { call, listenerAddressOf, quiet } from './nodes.ts'

export interface PartitionList {
  items: { partition: number; leader: string; standby: string; share: number; problem: string }[]
  drained: string[]
  spread: string[]
  gathered: string[]
}

export const addressOf = (node: RunningApp): string => node.context.cluster!.self.address

export const listPartitions = (node: RunningApp) =>
  call<PartitionList>(node, 'GET /partition/partitions')

export async function startNodes(
  cluster: TestCluster,
  count: number,
  settings: Record<string, string> = {},
) {
  const nodes: RunningApp[] = []
  for (let i = 0; i < count; i++) nodes.push(await cluster.start(i, { ...quiet, ...settings }))
  return nodes
}

/** Waits until the nodes lead these numbers of partitions, and all partitions get work. */
export function untilLeading(nodes: readonly RunningApp[], counts: readonly number[]) {
  return until(async () => {
    const { items } = await listPartitions(nodes[0]!)
    const actual = nodes.map(
      (node) => items.filter(({ leader }) => leader === addressOf(node)).length,
    )
    return String(actual) === String(counts) && items.every(({ share }) => share > 0)
  })
}

export async function startApp(
  t: TestContext,
  nodes: readonly RunningApp[],
  modules: readonly Module[],
) {
  const url = nodes.map((node) => listenerAddressOf(node)).join(',')
  const app = await createApp({ name: 'shop' })
    .use([jobSettings, ...modules])
    .start({ argv: [`--url=${url}`, '--job.timeout=1m'] })
  t.after(() => app.stop())
  return app
}
