import assert from 'node:assert/strict'
import { it } from 'node:test'
import { FileRepair } from '../../src/replication/file-repair.ts'
import { startBroker } from '../../test/support/broker-fixture.ts'
import { hasSecondCopy } from './second-copy.ts'

const name = 'segment-0000000000000001.log'

/** A segment with one batch for each body. Equal prefixes produce equal bytes. */
async function segmentOf(...bodies: string[]): Promise<Buffer> {
  const fixture = await startBroker()
  for (const body of bodies) await fixture.send(body[0]!, { body: Buffer.from(body) })
  return Buffer.from(fixture.files.content(`/mq/${name}`))
}

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes)
  copy[at]! ^= 1
  return copy
}

const bytes = await segmentOf('alpha', 'bravo\0one')
const zeroAt = bytes.indexOf('bravo') + 'bravo'.length
const lagging = await segmentOf('alpha')

const cases = [
  ['has the record', bytes, zeroAt, true],
  ['has the record, and lacks a later write', lagging, bytes.indexOf('alpha'), true],
  ['lacks the write, and so has a zero there too', lagging, zeroAt, false],
  ['has another record with the same byte', await segmentOf('alpha', 'bravo\0two'), zeroAt, false],
] as const

for (const [situation, other, at, mayFlip] of cases) {
  it(`a bit ${mayFlip ? 'may' : 'must not'} flip if the other member ${situation}`, async () => {
    assert.equal(other[at], bytes[at])
    assert.equal(await hasSecondCopy({ name, bytes, at, flippedOffsets: [] }, [other]), mayFlip)
    const repair = await FileRepair.of(name, flipped(bytes, at), false)
    await repair.takeFrom(other, true)
    assert.equal(repair.bytes.equals(bytes), mayFlip, 'whether a repair restores the record')
  })
}

it('a second bit may flip in a record that another member has intact', async () => {
  const flip = { name, bytes: flipped(bytes, zeroAt), at: zeroAt + 1, flippedOffsets: [zeroAt] }
  assert.equal(await hasSecondCopy(flip, [lagging, bytes]), true)
})
