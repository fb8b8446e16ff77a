import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SagaLog } from './saga-log.ts'

it('a note belongs to its step or compensation, and is no outcome', () => {
  const sagaLog = new SagaLog([{ is: 'begin', key: 'pay', at: 0 }])
  for (const [note, key] of ['pay!note', 'pay!note', 'pay!undo!note'].entries())
    sagaLog.add({ is: 'end', key, status: 'unknown', note, at: 0 })
  assert.deepEqual(Object.fromEntries(sagaLog.notes), { pay: [0, 1], 'pay!undo': [2] })
  assert.deepEqual(
    Array.from(sagaLog.slots, ([key, { ending }]) => [key, ending]),
    [['pay', undefined]],
  )
})
