/** Kills `backup` at each of its steps, and then repeats it. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { checkBackup } from '@settee/server/internal/backup'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { interruptAtEachStep, runUntilStep } from '@settee/test-support/interruption'
import { createFileOwner } from '@settee/test-support/owner'
import { commandFile } from '@settee/test-support/process'
import { runSettee } from './process.ts'
import { TestNodes, urlOf } from './support/raft-nodes.ts'
import { storeWords } from './support/stored-node.ts'

const origin = await storeWords(createFileOwner())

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
        runUntilStep(owner, step, [commandFile, 'backup', join(dir, 'file'), ...flags]),
      async check(dir) {
        const file = join(dir, 'file')
        const hadFinished = existsSync(file)
        const { code, stderr } = await runSettee(['backup', file, ...flags])
        if (hadFinished) assert.match(stderr, /already exists, and is an intact backup/)
        else assert.equal(code, 0, stderr)
        assert.deepEqual([readdirSync(dir), (await checkBackup(file)).hasQueue], [['file'], true])
      },
    })
    t.diagnostic(`${steps.length} steps`)
  })
}
