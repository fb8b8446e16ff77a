/** A record with an extension marks both its branch and its undo row. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryCoordinator } from '../../test/support/coordinator.ts'
import { commitBranch, type LocalCompletion } from '../branch.ts'
import { branchEnvironmentOf } from '../resource.ts'
import { packUndoLog, unpackUndoLog, type PackedUndoLog } from './compression.ts'
import { decodeUndoLog } from './jackson-codec.ts'

const completion: LocalCompletion<PackedUndoLog> = {
  commit: () => assert.fail('the branch has changes'),
  commitWithLog: (_, log) => packUndoLog(log),
  rollBack: async () => {},
  isDefiniteFailure: () => true,
  isDuplicateUndoRow: () => false,
}

for (const [context, extension] of [
  ['serializer=jackson&compressorType=NONE', undefined],
  ['serializer=#settee-v2:jackson&compressorType=NONE', { role: 'a' }],
  ['serializer=#settee-v2:jackson&compressorType=ZIP', { role: 'a'.repeat(70_000) }],
] as const) {
  test(`a branch is stored and read with ${context}`, async () => {
    const port = new MemoryCoordinator()
    const tableName = ',"setteeExtension":'
    const image = { tableName, rows: [] }
    const record = { sqlType: 'UPDATE', tableName, beforeImage: image, afterImage: image } as const
    const statements = [record, { ...record, ...(extension && { extension }) }]
    const environment = branchEnvironmentOf({ port }, 'stock', 'postgresql')
    const changes = { xid: port.begin(), statements, lockKeys: 't:1' }
    const outcome = await commitBranch(environment, changes, completion, 0)
    assert.ok('result' in outcome)
    assert.equal(outcome.result.context, context)
    assert.equal('isExtended' in port.registrations[0]!, extension !== undefined)
    assert.deepEqual(decodeUndoLog(await unpackUndoLog(outcome.result, 1e6)).statements, statements)
  })
}
