import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { divideDisk, readDiskBytes } from './disk-shares.ts'

const mib = 2 ** 20

test('the limits shrink only on a file system that the store could fill', () => {
  for (const [max, disk, database, recent] of [
    [1024, Infinity, 1024, 64],
    [30_000, 40_000, 30_000, 64],
    [1024, 1100, 550, 64],
    [1024, 64, 32, 4],
    [8, 64, 8, 4],
  ] as const) {
    const expected = { databaseBytes: database * mib, recentBytes: recent * mib }
    assert.deepEqual(divideDisk(max * mib, disk * mib), expected)
  }
})

test('a folder that does not exist yet has the size of the next path', () => {
  const [parent, missing] = [import.meta.dirname, join(import.meta.dirname, 'missing')]
  assert.equal(readDiskBytes([missing, parent]), readDiskBytes([parent]))
  assert.equal(readDiskBytes([missing]), Infinity)
})
