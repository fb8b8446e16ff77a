// covers: server cluster journal mq
/** Kills `restore`, `backup` and `repair` at each of their steps, and then repeats them. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { cpSync, existsSync, readdirSync } from 'node:fs'
import { open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { checkBackup, repairFolder, restoreBackup } from '@settee/server/internal/backup'
import { takeOffline, type FolderRepair } from '@settee/server/internal/backup'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { interruptAtEachStep, killAtStep, runUntilStep } from '@settee/test-support/interruption'
import { createFileOwner, type Owner } from '@settee/test-support/owner'
import { commandFile, startNode } from '@settee/test-support/process'
import { runSettee } from './process.ts'
import { ask, assertStored, createRaftUrl, store } from './support/raft-nodes.ts'
import { TestNodes, urlOf } from './support/raft-nodes.ts'

const database = await sharePostgres()
after(() => database.stop())
const origin = createFileOwner().use(new TestNodes())
const words = ['first', 'second', 'third']
const original = await origin.start('data', '')
for (const word of words) await store(original, word)
await original.stop()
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
  report(t, steps)
})
