import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { rootDirectory } from './tool.ts'

const { scripts } = JSON.parse(readFileSync(join(rootDirectory, 'package.json'), 'utf8')) as {
  scripts: Readonly<Record<string, string>>
}

test('with --help, each command prints its usage and does nothing else', () => {
  const page = readFileSync(join(rootDirectory, 'CONTRIBUTING.md'), 'utf8')
  const listed = page.match(/(?<=^\| `npm run )[\w:]+/gm)!
  for (const name of ['test', ...listed.filter((one) => scripts[one]!.startsWith('node '))]) {
    const [, file] = scripts[name]!.split(' ')
    const output = execFileSync(process.execPath, [join(rootDirectory, file!), '--help'], {
      encoding: 'utf8',
    })
    assert.match(output, new RegExp(`^npm (run )?${name}( (\\[|-- ).*)?: `))
    assert.doesNotMatch(output, /^ \*|^import/m)
  }
})
