/**
 * Writes the fixture of Raft's group directory with the code of the checkout that holds this file:
 * the folder of a node that has replaced the only founder, and has then started new groups.
 *
 *     node write-process.ts FOLDER
 */
import assert from 'node:assert/strict'
import { globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { RaftNode } from '@settee/raft'
import { runWriter } from '../run-writer.ts'
import { choosePorts } from '../stored-ports.ts'
import { createCounter, startNode, type DirectoryRecord } from './node.ts'

const folder = process.argv[2]!

await runWriter(folder, async (): Promise<DirectoryRecord> => {
  const [a, b] = choosePorts(2) as [number, number]
  const founder = await startNode(folder, 'a', { a, b })
  const founded = await founder.openGroup('founded', createCounter())
  await founded.submit(1)
  const node = await startNode(folder, 'b', { a, b })
  const joined = await node.openGroup('founded', createCounter())
  await founded.changeMembers({ set: [{ name: 'b', address: node.address }], remove: ['a'] })
  await joined.submit(0)
  await founder.close()
  rmSync(join(folder, 'a'), { recursive: true })

  await startGroup(node, 'in-snapshot')
  for (let round = 0; !hasSnapshot(); round++) {
    assert.ok(round < 100, 'the directory takes no snapshot')
    const names = Array.from({ length: 20 }, (_, i) => `filler-${round}-${i}-`.padEnd(60, 'x'))
    await Promise.all(names.map((name) => startGroup(node, name)))
  }
  await startGroup(node, 'in-log')
  return { ports: { a, b }, groups: ['founded', 'in-snapshot', 'in-log'] }
})

async function startGroup(node: RaftNode, name: string): Promise<void> {
  await (await node.openGroup(name, createCounter())).submit(1)
}

function hasSnapshot(): boolean {
  return globSync('b/snapshots/*directory.bin', { cwd: folder }).length > 0
}
