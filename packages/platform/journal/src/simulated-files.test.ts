import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createSeededRandom } from '@settee/kit'
import { createSimulatedFiles } from './simulated-files.ts'

for (const kill of ['kill', undefined] as const) {
  it(`ignores a write to a file that was opened before a ${kill ?? 'power loss'}`, async () => {
    const files = createSimulatedFiles(createSeededRandom(1))
    const before = await files.create('/dir/file')
    await files.syncDir('/dir')
    files.restart(kill)
    const after = await files.open('/dir/file')
    await after.write(Uint8Array.of(1), 0)
    // Operations complete in order, so this write would complete before the flush.
    void before.write(Uint8Array.of(2), 0)
    await after.sync()
    assert.deepEqual(files.content('/dir/file'), Uint8Array.of(1))
  })
}
