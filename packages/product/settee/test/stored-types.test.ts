import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'

const root = join(import.meta.dirname, '../../../..')

test('the type of a result is that of its copy, and generic code compiles', (t) => {
  const cwd = createTemporaryFolder(t)
  const config = {
    extends: join(root, 'tsconfig.check.json'),
    compilerOptions: { rootDir: root, typeRoots: [join(root, 'node_modules/@types')] },
    include: [],
    files: [join(import.meta.dirname, 'support/stored-types.ts')],
  }
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify(config))
  const compiler = join(root, 'node_modules/typescript/bin/tsc')
  const { status, stdout } = spawnSync(process.execPath, [compiler], { cwd, encoding: 'utf8' })
  assert.equal(status, 0, stdout)
})
