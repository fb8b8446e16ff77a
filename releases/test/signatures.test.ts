/** Every export of every release still accepts what it accepted, and returns what it returned. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { listReleases, rootDirectory, snapshotFiles, unpackInto } from '../src/releases.ts'
import { findBreaks } from '../src/signatures/breaks.ts'
import { openProgram } from '../src/signatures/program.ts'

const releases = listReleases(snapshotFiles.declarations)
const program = openProgram(rootDirectory, releases, (release, folder) =>
  unpackInto(folder, release, snapshotFiles.declarations),
)
after(() => program[Symbol.dispose]())

for (const release of releases) {
  test(`every signature of ${release} is still compatible`, () => {
    const breaks = findBreaks(program, release)
    assert.ok(breaks.length === 0, `These changes break programs:\n${breaks.join('\n')}`)
  })
}
