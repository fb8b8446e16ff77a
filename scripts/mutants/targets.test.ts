/** Verifies, without running a mutant, that each `mutants.json` still matches the source. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { packageNameOf } from '../tidy/repository.ts'
import { rootDirectory } from '../tool.ts'
import { findReasons } from './accepted.ts'
import { mutantsOf } from './draw.ts'
import { acceptedSurvivors, targets } from './targets.ts'

for (const [file, accepted] of Map.groupBy(acceptedSurvivors, (one) => one.file)) {
  test(`the accepted survivors of ${file} are still mutants of it`, () => {
    const mutants = mutantsOf(file, readFileSync(join(rootDirectory, file), 'utf8'))
    const reasons = findReasons(accepted, [packageNameOf(file)!], mutants)
    assert.ok(reasons.size >= accepted.length)
  })
}

test('the files that the targets name exist', () => {
  const named = [...targets.values()].flatMap(({ files = [], tests = [], moreTests = [] }) => [
    ...files,
    ...tests,
    ...moreTests,
  ])
  assert.ok(named.length > 0)
  assert.deepEqual(
    named.filter((file) => !existsSync(join(rootDirectory, file))),
    [],
  )
})
