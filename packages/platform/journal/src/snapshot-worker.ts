/** The entry point of the worker thread that snapshot-thread.ts starts. */
import { parentPort, workerData } from 'node:worker_threads'
import { ByteReader } from '@settee/wire/internal'
import { nodeFiles } from './files.ts'
import { observeFiles } from './observed-files.ts'
import { noLogStart, writeSnapshot } from './snapshot-file.ts'
import { loadMachine, type CountedSnapshotJob } from './snapshot-thread.ts'
import { readStreamRecords, readStreamSnapshot, streamDir } from './stream-reader.ts'

const { dir, records, index, source, maxSnapshotBytes, callCounts } =
  workerData as CountedSnapshotJob
const files = observeFiles(nodeFiles, (call) => {
  Atomics.add(callCounts, 0, 1)
  return call.finally(() => Atomics.add(callCounts, 1, 1))
})
const snapshotDir = streamDir(dir, records.stream)
const machine = await loadMachine(source)
if (records.afterIndex > 0) {
  machine.restore(await readStreamSnapshot(files, snapshotDir, records.afterIndex))
}
const reader = new ByteReader()
await readStreamRecords(files, dir, records, (at, record) => {
  reader.load(record)
  machine.apply(machine.decode(reader), at)
})
const bytes = machine.snapshot()
if (bytes.length <= maxSnapshotBytes) {
  await writeSnapshot(files, snapshotDir, { index, bytes, logStart: noLogStart })
}
parentPort!.postMessage(bytes.length)
