import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeEarlierNode } from './earlier-nodes.ts'

const describeNode = (version: string, isReachable: boolean) =>
  describeEarlierNode([
    { address: 'a:1', version: '0.3.0', isReachable: true },
    { address: 'b:1', version, isReachable },
  ])

test('a node counts as earlier by its release, also while it is lost', () => {
  assert.match(describeNode('0.2.0', true)!, /b:1 is of release 0\.2\.0/)
  assert.match(describeNode('0.2.0', false)!, /b:1 is of release 0\.2\.0/)
  assert.equal(describeNode('0.3.0', false), undefined)
  assert.equal(describeNode('0.20.0', true), undefined)
})

test('a node that has never answered may be of an earlier release', () => {
  assert.match(describeNode('', false)!, /b:1 has not stated its release; .* forget b:1/)
})
