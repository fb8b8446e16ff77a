// covers: settee docs
/** Checks the tutorial's files against its template. `tutorial.long.test.ts` runs the whole page. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { copyTemplate } from '../../src/commands/init.ts'
import { TutorialReader } from './tutorial-reader.ts'
import { readSteps } from './tutorial-steps.ts'

const steps = readSteps()

test("the tutorial's excerpts and patches fit the template", async (t) => {
  const folder = createTemporaryFolder(t)
  await copyTemplate(folder, 'shop', 'nestjs')
  await using reader = await TutorialReader.create(folder, '')
  const edits = steps.filter(({ kind }) => ['write', 'patch', 'excerpt'].includes(kind))
  assert.equal(new Set(edits.map(({ kind }) => kind)).size, 3)
  for (const step of edits) await reader.follow(step)
})

test('the Chinese tutorial has the same commands, files and outputs', () => {
  const shown = steps.filter(({ kind }) => kind !== 'interrupt' && kind !== 'restart')
  assert.deepEqual(readSteps('docs/zh/start/tutorial.md'), shown)
})
