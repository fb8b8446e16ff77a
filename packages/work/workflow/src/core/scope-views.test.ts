import assert from 'node:assert/strict'
import { test } from 'node:test'
import { drive } from '../../test/support/driven-workflow.ts'
import { messageCatalog } from '../message-catalog.ts'
import { viewOfOperation } from './operation-views.ts'

test('only the scope that has run out of time says so, in a message that can be translated', async () => {
  const { instance, advance } = await drive((flow) =>
    flow.within({ timeoutMs: 900 }, () => flow.within({ timeoutMs: 100 }, () => flow.sleep(500))),
  )
  await advance(100)
  const { history } = instance
  const errorOf = (key: string) => viewOfOperation(history, history.operations.get(key)!, []).error
  assert.equal(errorOf('within()#1'), undefined)
  assert.equal(messageCatalog.identify(errorOf('within()#2')!)?.code, 'workflow.scopeTimedOut')
})
