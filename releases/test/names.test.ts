/** Every public name of every release still exists. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeNames, findMissingNames } from '../src/names/names.ts'
import { readNames } from '../src/names/read-names.ts'
import { folderOf, listReleases, rootDirectory, snapshotFiles } from '../src/releases.ts'

const current = await readNames(rootDirectory)

for (const release of listReleases()) {
  test(`every public name of ${release} still exists`, () => {
    const released = decodeNames(readFileSync(join(folderOf(release), snapshotFiles.names), 'utf8'))
    assert.deepEqual(findMissingNames(released, current), [])
  })
}
