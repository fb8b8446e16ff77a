import assert from 'node:assert/strict'
import { it } from 'node:test'
import { BufferedRecord, ReadBuffers } from './read-buffers.ts'

it('a buffer is reused only when all its records are released, and then once', () => {
  const free: Buffer[] = []
  const buffers = new ReadBuffers(free, 2)
  const bytes = buffers.allocate(100_000).fill(0)
  const isReused = () => new ReadBuffers(free, 1).allocate(90_000).buffer === bytes.buffer
  const [first, second] = [new BufferedRecord(bytes, buffers), new BufferedRecord(bytes, buffers)]
  first.release()
  assert.throws(() => first.release(), /released once/)
  assert.throws(() => first.bytes, /must not be used/)
  assert.equal(isReused(), false)
  second.release()
  assert.deepEqual([isReused(), isReused()], [true, false])
})
