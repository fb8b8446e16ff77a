import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startControlPlane } from '@settee/test-support/control-plane'
import { observeCatalog } from './message-catalog.ts'
import { observeAll, storeOf, type StorePart } from '@settee/observe/store'

test('StorePart is still the type of the store instance', async (t) => {
  const argv = ['--observe.traces=false']
  const running = await startControlPlane(t, [observeAll], { argv })
  const store: StorePart = storeOf(running.context)
  assert.deepEqual(await store.readOthers([]), [])
})

test('the catalog identifies the messages that earlier releases stored', () => {
  assert.equal(observeCatalog.identify('something waits for a person')?.code, 'rule.incident')
  assert.deepEqual(observeCatalog.identify('it holds for 3 more'), {
    code: 'alerts.moreSeries',
    values: { count: '3' },
  })
})
