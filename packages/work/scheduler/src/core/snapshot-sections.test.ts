import assert from 'node:assert/strict'
import { it } from 'node:test'
import { list, text } from '@settee/kit/internal/fields'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import { HistoryCore } from '../../test/support/core/histories.ts'
import { withAttributes } from '../protocol/attributes.ts'
import { findByAttributes } from './attributes.ts'
import { readSections } from './snapshot-sections.ts'
import { readSnapshot, writeSnapshot } from './snapshot.ts'
import { State } from './state.ts'

const readerOf = (writer: ByteWriter) => new ByteReader(Buffer.from(writer.bytes()))

it('a snapshot keeps the index of attributes, and the fact that runs are in use', () => {
  const core = new HistoryCore()
  for (const [key, customer] of ['ax', 'by', 'cx'])
    core.launch(key!, '[1]', { trace: withAttributes('', { customer: customer! }) })
  core.apply('prepareRun', { job: core.job.name, key: 'd', wasUsed: false, latest: undefined })
  const [writer, state] = [new ByteWriter(), new State(4)]
  writeSnapshot(writer, core.state)
  readSnapshot(readerOf(writer), state)
  const found = findByAttributes(state, state.jobOf(core.job.name), { customer: 'x' }, 0)
  assert.deepEqual(
    Array.from(found, ({ id }) => id),
    [1, 3],
  )
  assert.equal(state.hasRuns, true)
})

it('a section of a later release is refused by its name', () => {
  const writer = new ByteWriter()
  list(text).write(writer, ['later'])
  assert.throws(() => readSections(readerOf(writer), new State(4)), {
    code: 'SETTEE_FORMAT_NEWER',
    message: /later/,
  })
})
