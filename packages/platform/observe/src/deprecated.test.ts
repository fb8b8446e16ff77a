import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { observeCatalog } from './message-catalog.ts'
import { observeAll, storeOf, type StorePart } from '@settee/observe/store'

test('StorePart is still the type of the store instance', async (t) => {
  const argv = ['--observe.port=0', '--observe.traces=false']
  const running = await createApp({ name: 'settee' }).use(observeAll).start({ argv })
  t.after(() => running.stop())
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
