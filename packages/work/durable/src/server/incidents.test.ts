import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createCombiners, describeReports, describeStuck } from './incidents.ts'
import type { Kind } from './kind.ts'

const kind = {
  name: 'workflow',
  incidentKinds: ['bug'],
  describeIncident: () => 'is stuck',
} as unknown as Kind

it('the reports of several partitions with one cause are one incident', () => {
  const group = { name: 'pay', group: 'g', kind: 'failed' }
  const describe = (id: string, count: number, since: number) =>
    describeReports(kind, { ...group, why: id, ids: [id], count, since })
  const combined = createCombiners(kind)['failed']!([describe('a', 1, 9), describe('b (+1)', 3, 5)])
  assert.deepEqual(combined, describe('b (+1)', 4, 5))
})

it('the combined incident of stuck runs keeps the id of its cause', () => {
  const group = { kind: 'bug', count: 2, id: 'a', reason: '', page: '' }
  const part = { ...describeStuck(kind, 'pay@1', group), id: 'with-cause', since: 1 }
  const { id, values } = createCombiners(kind)['bug']!([part, part])
  assert.deepEqual([id, values['count']], ['with-cause', 4])
})
