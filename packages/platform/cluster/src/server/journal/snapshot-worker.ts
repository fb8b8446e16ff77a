/** The worker thread that runs a `SnapshotJob`, with its own state machines. */
import { parentPort, workerData } from 'node:worker_threads'
import { loadMachine, type StateMachine } from '@settee/journal/internal'
import { ByteReader } from '@settee/wire/internal'
import { readSnapshot, writeSnapshot, type Snapshot } from '../../core/checkpoint.ts'
import { readBatches } from '../../core/reading.ts'
import { decodeRecords } from '../../protocol/batch.ts'
import type { SnapshotJob } from './checkpoints.ts'
import { borrowEngine } from './thread-engine.ts'

const { channel, from, number, epoch, sources } = workerData as SnapshotJob & { channel: string }
const engine = borrowEngine(channel)
const states = new Map<string, { machine: StateMachine<unknown, unknown>; index: number }>()
for (const [stream, source] of sources) {
  const machine = await loadMachine(source)
  const snapshot = from.snapshots.find((one) => one.stream === stream)
  if (snapshot !== undefined) machine.restore(await readSnapshot(engine, snapshot))
  states.set(stream, { machine, index: snapshot?.index ?? 0 })
}
const reader = new ByteReader()
await readBatches(engine, from, number, ({ bytes }) =>
  decodeRecords(bytes, (stream, record) => {
    const state = states.get(stream)
    reader.load(record)
    state?.machine.apply(state.machine.decode(reader), ++state.index)
  }),
)
const snapshots: Snapshot[] = []
for (const [stream, { machine, index }] of states) {
  snapshots.push(await writeSnapshot(engine, { stream, index, number, epoch }, machine.snapshot()))
}
engine.close()
parentPort!.postMessage(snapshots)
