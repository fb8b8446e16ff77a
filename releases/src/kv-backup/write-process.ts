/**
 * Writes the fixture of a restored key-value store with the code of the checkout that holds this file.
 *
 *     node write-process.ts FOLDER
 */
import { join } from 'node:path'
import { prefixes, readContents, splitKeys } from '../kv/store.ts'
import { runSettee } from '../processes.ts'
import { createTemporaryFolder } from '../releases.ts'
import { runWriter } from '../run-writer.ts'
import { choosePorts } from '../stored-ports.ts'
import { restore, startNode, urlOf, type KvBackupRecord } from './store.ts'

const folder = process.argv[2]!
const dayMs = 86_400_000

await runWriter(folder, async (): Promise<KvBackupRecord> => {
  const [originalPort, port] = choosePorts(2) as [number, number]
  const original = await writeBackup(originalPort)
  const dir = join(folder, 'restored')
  await restore(folder, dir, port)
  const kv = await startNode(new AsyncDisposableStack(), dir, port)
  await kv.put('jobs/in-snapshot', 'x')
  await kv.takeSnapshot({ node: 'a' })
  await kv.put('jobs/in-log', 'x')
  const { storeId, history } = await kv.status()
  return {
    port,
    original,
    restored: await readContents(kv),
    identity: { storeId: storeId!, history: history! },
  }
})

async function writeBackup(port: number): Promise<KvBackupRecord['original']> {
  await using stack = new AsyncDisposableStack()
  const kv = await startNode(stack, stack.use(createTemporaryFolder()).path, port, splitKeys)
  for (const prefix of prefixes) {
    await kv.put(`${prefix}text`, '你好')
    await kv.put(`${prefix}expiring`, Uint8Array.of(0, 255, 128), { ttlMs: dayMs })
    await kv.acquireLock(`${prefix}lock`, 'ada', dayMs)
    await kv.reserve(`${prefix}sequence`, 10, 2n ** 60n)
  }
  await runSettee(['kv', 'backup', join(folder, 'kv.backup'), `--kv.url=${urlOf(port)}`])
  return await readContents(kv)
}
