import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { QueueState } from '@settee/mq/internal/broker'
import { checkNodesForPull, checkNodesForSend } from './earlier-nodes.ts'

const current = { address: 'a:1', version: '0.3.0', isReachable: true }
const earlier = { address: 'b:1', version: '0.2.0', isReachable: false }
const unknown = { address: 'c:1', version: '', isReachable: false }
const stateWith = (progress?: object) =>
  ({ subscriptions: new Map([[1, { progress }]]) }) as unknown as QueueState

test('a node of release 0.2.0 stops remoting clients', () => {
  assert.throws(() => checkNodesForSend([current, earlier]), /b:1 is of release 0\.2\.0/)
  assert.throws(() => checkNodesForPull([current, earlier], stateWith({})), /b:1 is of release/)
})

test('a lost node of an unknown release stops only the first remoting consumer', () => {
  checkNodesForSend([current, unknown])
  checkNodesForPull([current, unknown], stateWith({}))
  checkNodesForPull([current], stateWith())
  assert.throws(() => checkNodesForPull([current, unknown], stateWith()), /c:1 has not stated/)
})
