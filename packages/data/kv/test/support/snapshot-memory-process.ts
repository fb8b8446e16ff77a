/** Takes and installs snapshots of a range of 48 MiB. Its heap has no room for a second one. */
import assert from 'node:assert/strict'
import { put, snapshotOf, TestRange } from './kv-machine.ts'

const range = new TestRange({ maxRangeBytes: 48 * 2 ** 20 })
const { machine } = range

function writeAll(letter: string): void {
  for (let at = 0; at < 12_000; at++) {
    assert.equal(range.call(put(`k${at}`, letter.repeat(4000))).type, 'number')
    range.log.length = 0
  }
}

writeAll('a')
const expected = snapshotOf(machine)
const unread = machine.snapshot()
writeAll('b')
assert.ok(Buffer.concat([...unread]).equals(expected))
const overtaken = machine.snapshot()
machine.restore(expected)
assert.ok(snapshotOf(machine).equals(expected))
assert.ok([...overtaken].length > 100)
