/** `--partition.placement load` on real nodes, while an application keeps all partitions at work. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { sharePostgres } from '@settee/databases/shared'
import { commandFile, startNode } from '@settee/test-support/process'
import { listPartitions, poll, startNodes, untilEven } from './support/partition-nodes.ts'
import type { PartitionNode } from './support/partition-nodes.ts'
import { startWork } from './support/partition-work.ts'

const database = await sharePostgres()
after(() => database.stop())

const flags = [
  '--partitions=6',
  '--partition.placement=load',
  '--partition.consolidate-after=1s',
  '--cluster.lease=10s',
]
const preload = `--import=${import.meta.resolve('./support/busy-process.ts')}`
/** The work must leave the nodes idle enough to consolidate. */
const pauseMs = 100

function untilOneLeads(nodes: readonly PartitionNode[]): Promise<PartitionNode> {
  return poll(async () => {
    const { items } = await listPartitions(nodes[0]!)
    if (items.length < 6 || items.some(({ share }) => share === 0)) return undefined
    return nodes.find(({ address }) => items.every(({ leader }) => leader === address))
  })
}

test('leaders follow the load, and neither moves nor kills lose, repeat or refuse work', async (t) => {
  const nodes = await startNodes(t, database.url, 3, flags, [preload])
  const main = await untilOneLeads(nodes)
  const others = nodes.filter((node) => node !== main)
  const work = await startWork(t, nodes, 6)
  const waiting = await Promise.all(work.partitions.map(work.open))
  const finished = new AbortController()

  async function keepWorking(): Promise<void> {
    while (!finished.signal.aborted) {
      await work.run(work.partitions)
      await setTimeout(pauseMs)
    }
  }

  async function changeLoad(): Promise<void> {
    main.process.child.send('busy')
    await untilEven(nodes, 6)
    main.process.child.send('idle')
    assert.equal(await untilOneLeads(nodes), main)

    // The node that leads everything dies as it begins to hand partitions over.
    const logStart = main.process.output.length
    main.process.child.send('busy')
    await poll(() => main.process.output.includes('partitions changes from 1', logStart))
    await main.process.kill()
    const successor = await untilOneLeads(others)

    await main.restart()
    await successor.process.kill()
    await untilOneLeads(nodes.filter((node) => node !== successor))
  }

  await Promise.all([keepWorking(), changeLoad().finally(() => finished.abort())])
  await Promise.all(waiting.map(work.finish))
  work.assertEachRanOnce()
  await work.stop()

  const { stdout } = await startNode(t, [commandFile, 'partition', 'list', `--url=${main.url}`])
    .ended
  assert.match(stdout, /placement +load/)
  assert.match(stdout, new RegExp(`^ +${main.address} +\\d +\\d+ % +\\d+ %$`, 'm'))
})
