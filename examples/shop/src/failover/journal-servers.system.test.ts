import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { ControlPlane } from '../control-plane.ts'
import { readStored } from './journal-servers.ts'

test('a journal is read before its nodes have evicted or archived anything', async () => {
  await using resources = new AsyncDisposableStack()
  const options = { standby: 'sync', failover: true, onProgress() {} } as const
  const controlPlane = new ControlPlane(options, createTemporaryFolder(resources))
  resources.defer(() => controlPlane.stop())
  await controlPlane.start()

  const { evicted, archivedCounts, journals } = await readStored(controlPlane.pair!.primary)
  assert.deepEqual(evicted, new Set())
  assert.deepEqual(archivedCounts, { transactions: 0, sagas: 0, workflows: 0 })
  assert.ok(journals.has('settee'), [...journals.keys()].join())
})
