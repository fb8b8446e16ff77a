/** Every public name of every release still exists. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeNames, findMissingNames } from '../src/names/names.ts'
import { readNames } from '../src/names/read-names.ts'
import { folderOf, rootDirectory } from '../src/releases.ts'

const released = globSync('*/names*.json', { cwd: folderOf('') })
  .toSorted()
  .map((path) => ({ path, names: decodeNames(readFileSync(join(folderOf(''), path), 'utf8')) }))
const releasedEntries = new Set(released.flatMap(({ names }) => names['entries'] ?? []))
const current = await readNames(rootDirectory, (entry) => releasedEntries.has(entry))

for (const { path, names } of released) {
  test(`every public name in ${path} still exists`, () => {
    assert.deepEqual(findMissingNames(names, current), [])
  })
}
