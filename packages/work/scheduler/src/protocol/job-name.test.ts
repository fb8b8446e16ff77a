import assert from 'node:assert/strict'
import { it } from 'node:test'
import { parseJobName } from './job-name.ts'

it('only a name with both a known prefix and an @ is a saga or workflow', () => {
  for (const [job, ...expected] of [
    ['saga:ship@2', 'saga', 'ship', '2', 'saga:ship@'],
    ['workflow:dapr:shop@', 'workflow', 'dapr:shop', '', 'workflow:dapr:shop@'],
    ['saga:ship', 'job', 'saga:ship', '', 'saga:ship'],
    ['sagas:ship@2', 'job', 'sagas:ship@2', '', 'sagas:ship@'],
    ['invoice@eu', 'job', 'invoice@eu', '', 'invoice@'],
  ]) {
    const { kind, name, version, family } = parseJobName(job!)
    assert.deepEqual([kind, name, version, family], expected)
  }
})
