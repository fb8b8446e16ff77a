import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchHeaderBytes, encodeRecord } from '../batch-format.ts'
import { insertMarks } from '../sector-marks.ts'
import { viewOf } from './checksum-error.ts'
import { isBatchTorn } from './torn-write.ts'

test('a lost sector in a last record full of zeros is damage, and an unwritten one is not', () => {
  const [bytes, salt] = [new Uint8Array(4096), 7]
  const dataEnd = encodeRecord(
    { bytes, view: viewOf(bytes) },
    batchHeaderBytes,
    new Uint8Array(3000),
    salt,
  )
  const end = insertMarks(bytes, batchHeaderBytes, dataEnd)
  assert.equal(isBatchTorn(bytes.fill(0xff, 1024, 1536), 0, end, salt), false)
  assert.equal(isBatchTorn(bytes.fill(0, 1024, 1536), 0, end, salt), true)
})
