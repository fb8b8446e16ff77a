/** Verifies, without running a simulation, that each planted bug still matches the source. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'
import { readPatched, type PlantedBug } from './planted-bug.ts'

const root = join(import.meta.dirname, '../../../..')

/** Every module that can plant a bug, because it imports more than types for that. */
const planters = globSync('packages/*/*/sim/**/*.ts', { cwd: root })
  .map((file) => file.replaceAll(sep, '/'))
  .filter((file) =>
    /^import (?!type )[^']*'@settee\/sim\/planted-bug'/m.test(
      readFileSync(join(root, file), 'utf8'),
    ),
  )
  .toSorted()

it('finds the modules that plant bugs', () => {
  assert.ok(planters.includes('packages/platform/cluster/sim/cluster/mutants.ts'))
  assert.ok(planters.includes('packages/transactions/tx/sim/tx/load-core.ts'))
})

for (const file of planters) {
  const { mutants = [] } = (await import(pathToFileURL(join(root, file)).href)) as {
    readonly mutants?: readonly PlantedBug[]
  }
  describe(file, () => {
    it('exports its bugs as `mutants`, each with its own name', () => {
      assert.ok(mutants.length > 0)
      assert.equal(new Set(mutants.map(({ name }) => name)).size, mutants.length)
    })

    for (const bug of mutants) {
      it(`${bug.name} matches the source`, () => {
        assert.ok(bug.patches.length > 0)
        for (const { path } of bug.patches) {
          const isLoadedAgain = bug.folders.some((folder) => path.startsWith(folder))
          assert.ok(isLoadedAgain, `${path} is in none of the bug's folders`)
          assert.notEqual(readPatched(path, bug), readFileSync(join(root, path), 'utf8'))
        }
      })
    }
  })
}

it('refuses a snippet that is missing or ambiguous', () => {
  const path = 'tools/sim/package.json'
  const patch = (from: string): string =>
    readPatched(path, { name: 'bug', patches: [{ path, from, to: '$&' }] })
  assert.match(patch('@settee/sim'), /"name": "\$&"/)
  assert.throws(() => patch('no such text'), /is 0 times/)
  assert.throws(() => patch('": "'), /is [2-9] times/)
})
