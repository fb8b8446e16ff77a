import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { findActionlint } from '@settee/test-support/workflow-tools'
import { rootDirectory } from './tool.ts'

const workflows = globSync('.github/workflows/*', { cwd: rootDirectory }).map((path) => ({
  path,
  text: readFileSync(join(rootDirectory, path), 'utf8'),
}))

async function lint(input: string) {
  const { status, stdout } = spawnSync(await findActionlint(), ['-'], { input, encoding: 'utf8' })
  return { status, stdout }
}

for (const { path, text } of workflows) {
  test(`actionlint accepts ${path}, and refuses it with a misspelt name`, async () => {
    assert.deepEqual(await lint(text), { status: 0, stdout: '' })
    const { stdout } = await lint(text.replace('matrix.name', 'matrix.mane'))
    assert.match(stdout, /"mane" is not defined/)
  })
}

test('one workflow runs for each push, and one every night', () => {
  const events = workflows.flatMap(({ text }) => Object.keys(parse(text).on))
  assert.ok(events.includes('push') && events.includes('schedule'))
})
