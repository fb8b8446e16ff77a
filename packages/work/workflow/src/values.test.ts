import assert from 'node:assert/strict'
import { it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { maxRecordBytes } from '@settee/scheduler/internal/histories'
import { decodeError, decodeValue, encodeError, encodeValue, readSignal } from './values.ts'

const values: Record<string, (sizeBytes: number) => unknown> = {
  quotes: (sizeBytes) => '"'.repeat(sizeBytes),
  Chinese: (sizeBytes) => '中'.repeat(sizeBytes / 3),
  bytes: (sizeBytes) => ({ file: Buffer.alloc(sizeBytes, 1) }),
  JSON: (sizeBytes) => Array.from({ length: sizeBytes / 1024 }, () => ({ text: 'x'.repeat(1012) })),
}

for (const [name, create] of Object.entries(values)) {
  it(`a value of 4 MiB fits into a record, and a larger one is refused: ${name}`, () => {
    const value = create(4 * 2 ** 20)
    const text = encodeValue(value, 'it')!
    assert.ok(
      Buffer.byteLength(text) < maxRecordBytes && isDeepStrictEqual(decodeValue(text), value),
    )
    const code = 'SETTEE_WORKFLOW_TOO_LARGE'
    assert.throws(() => encodeValue(create(4.1 * 2 ** 20), 'it'), { code })
  })
}

it('anything that was thrown can be stored', () => {
  const unencodable = Object.assign(new Error('odd'), { code: 7, details: { run: () => {} } })
  const copies = [undefined, 'text', unencodable].map((one) => decodeError(encodeError(one)))
  const described = copies.map((one) => [one.message, 'code' in one && one.code])
  assert.deepEqual(described, [
    ['undefined', false],
    ['text', false],
    ['odd', 7],
  ])
})

it('a signal that is unreadable, or that has a field of a reply, has no effect', () => {
  for (const text of ['{', 'null', '{"reply":{"tag":"0/child(a)#1","kind":"done"}}'])
    assert.deepEqual(readSignal({ at: 1, text }), { at: 1, length: text.length })
})
