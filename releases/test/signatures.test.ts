/** Every export of the last release still accepts what it accepted, and returns what it returned. */
import { test } from 'node:test'
import { assertAcceptedBreaks } from '../src/accepted-breaks.ts'
import { readLastRelease } from '../src/published.ts'
import { rootDirectory, snapshotFiles, unpackInto } from '../src/releases.ts'
import { findBreaks } from '../src/signatures/breaks.ts'
import { openProgram } from '../src/signatures/program.ts'

const { name } = readLastRelease()

test(`only the accepted signatures of ${name} have changed`, () => {
  using program = openProgram(rootDirectory, [name], (release, folder) =>
    unpackInto(folder, release, snapshotFiles.declarations),
  )
  assertAcceptedBreaks('signatures', findBreaks(program, name))
})
