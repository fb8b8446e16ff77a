import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkCommandLine } from './command-lines.ts'
import { readPages } from './pages.ts'

test('a flag of another command is refused', async () => {
  await checkCommandLine('tx stuck --resource bank')
  await assert.rejects(checkCommandLine('tx list --resource bank'), /has no flag --resource/)
})

test('each flag in the running text of the manual belongs to the command before it', async () => {
  const lines = readPages()
    .filter(({ path }) => !/CHANGELOG|\/cli[/.]/.test(path))
    .flatMap(({ path, text }) =>
      Array.from(text.matchAll(/`(?:npx )?settee ([a-z][^`|\n]* --[^`|\n]*)/g), ([, line]) => ({
        path,
        line,
      })),
    )
  assert.ok(lines.length > 20, `only ${lines.length} command lines`)
  const problems: string[] = []
  for (const { path, line } of lines)
    await checkCommandLine(line!).catch((error) => problems.push(`${path}: ${error.message}`))
  assert.deepEqual(problems, [])
})
