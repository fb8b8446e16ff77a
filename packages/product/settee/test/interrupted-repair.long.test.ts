/** Kills `repair` at each of its steps, and then repeats it. */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { repairFolder } from '@settee/server/internal/backup'
import type { FolderRepair } from '@settee/server/internal/backup'
import { interruptAtEachStep, killAtStep } from '@settee/test-support/interruption'
import { createFileOwner } from '@settee/test-support/owner'
import { commandFile, startNode } from '@settee/test-support/process'
import { ask, assertStored } from './support/raft-nodes.ts'
import { TestNodes } from './support/raft-nodes.ts'
import { storeWords } from './support/stored-node.ts'

const origin = await storeWords(createFileOwner())

/** Overwrites the start of `text` with more than a checksum can correct. */
async function damage(folder: string, text: string): Promise<void> {
  await using file = await open(join(folder, 'segment-0000000000000001.log'), 'r+')
  const { buffer } = await file.read(Buffer.alloc(2 ** 16))
  assert.ok(buffer.includes(text))
  await file.write('####', buffer.indexOf(text))
}

function lossesOf({ journal, queue }: FolderRepair): unknown {
  return [journal!.losses, journal!.laterRecords, queue!.lost, queue!.uncertainSince]
}

test('repair, which reports the same losses in the end', async (t) => {
  const options = { isDryRun: false, isOnlyCopy: false, laterRecords: 'keep' } as const
  const prepare = async (owner: AsyncDisposableStack): Promise<TestNodes> => {
    const nodes = owner.use(new TestNodes())
    cpSync(origin.at('data'), nodes.at('a'), { recursive: true })
    await damage(nodes.at('a/mq'), 'second')
    await damage(nodes.at('a/journal'), 'kept second')
    return nodes
  }
  await using first = new AsyncDisposableStack()
  const expected = await repairFolder((await prepare(first)).at('a'), options)
  assert.deepEqual([expected.queue!.lostCount, expected.journal!.losses.length], [1, 1])
  let printed = ''
  const steps = await interruptAtEachStep({
    prepare,
    async interrupt(nodes, step, owner) {
      const args = ['repair', `--data=${nodes.at('a')}`, '--later-records=keep', '--json']
      const { stdout, stderr } = await startNode(owner, [...killAtStep(step), commandFile, ...args])
        .ended
      printed = stdout
      return /^killed (.*)$/m.exec(stderr)?.[1]
    },
    async check(nodes) {
      const repeated = await repairFolder(nodes.at('a'), options)
      const shown = printed === '' ? repeated : (JSON.parse(printed) as FolderRepair)
      assert.deepEqual(lossesOf(shown), lossesOf(expected))
      const node = await nodes.start('a', '')
      await assertStored(node, 'first', 'third')
      assert.doesNotMatch(await ask(node, '/mq/topics/orders/messages'), /unreadable/)
    },
  })
  t.diagnostic(`${steps.length} steps`)
})
