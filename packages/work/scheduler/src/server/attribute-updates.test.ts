import assert from 'node:assert/strict'
import { it } from 'node:test'
import { hash53 } from '@settee/kit/internal'
import { ByteWriter } from '@settee/wire/internal'
import { callOf, job, HistoryCluster } from '../../test/support/server/histories.ts'
import { findByAttributes } from '../core/attributes.ts'
import { writeSnapshot } from '../core/snapshot.ts'
import { readAttributes, withAttributes } from '../protocol/attributes.ts'
import { createMachine } from './machine.ts'

const headersOf = (stage: string): string => withAttributes('', { stage })

it('an update can be repeated, and neither a delayed one nor a lost attempt undoes a later one', async () => {
  const workflows = await HistoryCluster.start()
  await workflows.launch('a')
  const update = (previous: string, stage: string, worker = 'ann') =>
    workflows.scheduler.histories.setAttributes(worker, {
      token: workflows.tokenOf('a'),
      previous: hash53(previous),
      headers: headersOf(stage),
    })
  assert.deepEqual([await update('', 'held'), await update('', 'held')], [true, true])
  assert.equal(await update(headersOf('held'), 'paid'), true)
  assert.equal(await update('', 'held'), false)
  assert.equal(await update(headersOf('paid'), 'lost', 'bob'), false)
  await workflows.checkRecovery()
  assert.deepEqual(readAttributes(workflows.firingOf('a').trace), { stage: 'paid' })
  await workflows.end('a')
  assert.deepEqual(workflows.scheduler.state.attributeIndex!.pages, [])
})

it('a snapshot keeps an evicted firing in the index', async () => {
  const workflows = await HistoryCluster.start()
  const { histories, writer, state, limits } = workflows.scheduler
  await histories.launch({ ...callOf('a'), delayMs: 60_000, trace: headersOf('new') })
  const { id: firing, scheduledAt: dueAt } = workflows.firingOf('a')
  const row = { write: 1, checksum: 1, previousWrite: 0 }
  await writer.submit('evict', { firing, dueAt, entryCount: 0, signalCount: 0, ...row })
  const bytes = new ByteWriter()
  writeSnapshot(bytes, state)
  const copy = createMachine(limits.rememberedCalls)
  copy.restore(bytes.bytes())
  const found = findByAttributes(copy.state, copy.state.jobs.get(job)!, { stage: 'new' }, 0)
  assert.deepEqual([copy.state.firings.size, Array.from(found, ({ id }) => id)], [0, [firing]])
})

it('baggage and malformed headers give no attributes', () => {
  const baggage = JSON.stringify({ baggage: headersOf('forged') })
  const malformed = ['null', '"text"', '[1]', '{"a":1}', '{"":"a"}', '{'].map(
    (json) => `{"settee-attributes":${json}}`,
  )
  for (const trace of [baggage, ...malformed]) assert.equal(readAttributes(trace), undefined, trace)
})
