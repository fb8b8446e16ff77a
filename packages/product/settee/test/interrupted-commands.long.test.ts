// covers: server cluster journal mq
/** Kills `restore` and `backup` at each of their steps, and then repeats them. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { cpSync, existsSync, readdirSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { checkBackup, restoreBackup } from '@settee/server/internal/backup'
import { takeOffline } from '@settee/server/internal/backup'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { interruptAtEachStep, runUntilStep } from '@settee/test-support/interruption'
import { createFileOwner, type Owner } from '@settee/test-support/owner'
import { commandFile } from '@settee/test-support/process'
import { runSettee } from './process.ts'
import { assertStored, createRaftUrl } from './support/raft-nodes.ts'
import { TestNodes, urlOf } from './support/raft-nodes.ts'
import { storeWords, words } from './support/stored-node.ts'

const database = await sharePostgres()
after(() => database.stop())
const origin = await storeWords(createFileOwner())
await writeFile(origin.at('backup'), takeOffline(origin.at('data'), ''))

const interrupt = (owner: Owner, step: number, args: readonly string[]) =>
  runUntilStep(owner, step, [commandFile, ...args])
const report = (t: TestContext, steps: readonly string[]) => t.diagnostic(`${steps.length} steps`)

for (const [kind, createUrl] of [
  ['a folder', () => ''],
  ['Raft', () => createRaftUrl('a')],
  ['a database', () => `${database.url}?cluster=${randomUUID()}`],
] as const) {
  test(`restore into ${kind}`, async (t) => {
    const steps = await interruptAtEachStep({
      prepare: async (owner) => ({ nodes: owner.use(new TestNodes()), url: await createUrl() }),
      interrupt: ({ nodes, url }, step, owner) =>
        interrupt(owner, step, [
          'restore',
          origin.at('backup'),
          `--data=${nodes.at('a')}`,
          `--journal=${url}`,
        ]),
      async check({ nodes, url }) {
        await restoreBackup(origin.at('backup'), nodes.at('a'), url)
        await assertStored(await nodes.start('a', url), ...words)
      },
    })
    report(t, steps)
  })
}

for (const mode of ['offline', 'online']) {
  test(`${mode} backup`, async (t) => {
    await using nodes = new TestNodes()
    cpSync(origin.at('data'), nodes.at('a'), { recursive: true })
    const flags =
      mode === 'offline'
        ? ['--offline', `--data=${nodes.at('a')}`]
        : [`--url=${urlOf(await nodes.start('a', ''))}`, '--by=ada']
    const steps = await interruptAtEachStep({
      prepare: (owner) => createTemporaryFolder(owner),
      interrupt: (dir, step, owner) =>
        interrupt(owner, step, ['backup', join(dir, 'file'), ...flags]),
      async check(dir) {
        const file = join(dir, 'file')
        const hadFinished = existsSync(file)
        const { code, stderr } = await runSettee(['backup', file, ...flags])
        if (hadFinished) assert.match(stderr, /already exists, and is an intact backup/)
        else assert.equal(code, 0, stderr)
        assert.deepEqual([readdirSync(dir), (await checkBackup(file)).hasQueue], [['file'], true])
      },
    })
    report(t, steps)
  })
}
