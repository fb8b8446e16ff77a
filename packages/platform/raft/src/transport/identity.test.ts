import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findRefusal } from './identity.ts'
import type { Greeting } from './types.ts'

const greet = (id: string, clusterId: string) =>
  ({ id, address: `${id}:1`, cluster: 'default', clusterId }) as Greeting

test('another history of a cluster is not reported as another cluster', () => {
  const refuse = (clusterId: string) =>
    findRefusal(greet('b', clusterId), 'a', greet('a', 'c1.7.x'))
  assert.match(refuse('c1')!.message, /a recovery or restore has separated them/)
  assert.match(refuse('c2')!.message, /founded separately/)
})
