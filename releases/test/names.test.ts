/** Every public name of the last release still exists, unless its removal is on record. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { assertAcceptedBreaks } from '../src/accepted-breaks.ts'
import { decodeNames, findMissingNames } from '../src/names/names.ts'
import { readNames } from '../src/names/read-names.ts'
import { readLastRelease } from '../src/published.ts'
import { folderOf, rootDirectory, snapshotFiles } from '../src/releases.ts'

const { name } = readLastRelease()

test(`only the accepted names of ${name} are gone`, async () => {
  const released = decodeNames(readFileSync(join(folderOf(name), snapshotFiles.names), 'utf8'))
  assertAcceptedBreaks('names', findMissingNames(released, await readNames(rootDirectory)))
})
