/** Kills `restore` at each of its steps, and then repeats it. Each journal takes minutes, so each has its own test file. */
import { writeFile } from 'node:fs/promises'
import type { TestContext } from 'node:test'
import { restoreBackup } from '@settee/server/internal/backup'
import { takeOffline } from '@settee/server/internal/backup'
import { interruptAtEachStep, runUntilStep } from '@settee/test-support/interruption'
import { commandFile } from '@settee/test-support/process'
import { assertStored } from './raft-nodes.ts'
import { TestNodes } from './raft-nodes.ts'
import { storeWords, words } from './stored-node.ts'

export async function interruptRestore(
  t: TestContext,
  createUrl: () => string | Promise<string>,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const origin = await storeWords(stack)
  const backup = origin.at('backup')
  await writeFile(backup, takeOffline(origin.at('data'), ''))
  const steps = await interruptAtEachStep({
    prepare: async (owner) => ({ nodes: owner.use(new TestNodes()), url: await createUrl() }),
    interrupt: ({ nodes, url }, step, owner) =>
      runUntilStep(owner, step, [
        commandFile,
        'restore',
        backup,
        `--data=${nodes.at('a')}`,
        `--journal=${url}`,
      ]),
    async check({ nodes, url }) {
      await restoreBackup(backup, nodes.at('a'), url)
      await assertStored(await nodes.start('a', url), ...words)
    },
  })
  t.diagnostic(`${steps.length} steps`)
}
