/**
 * Builds snapshots in a worker thread. Encoding a large state takes seconds, during which the event
 * loop could answer nothing. The thread shares no state with the main thread: it restores the last
 * snapshot from the files, applies the later records with the same state machine, and writes the
 * new snapshot.
 */
import os from 'node:os'
import { extname } from 'node:path'
import { Worker } from 'node:worker_threads'
import { allDiskCalls, type DiskCalls } from './disk-calls.ts'
import type { MachineSource } from './journal.ts'
import type { StateMachine } from './replica.ts'
import { streamDir, type StreamRecords } from './stream-reader.ts'

export interface SnapshotJob {
  readonly dir: string
  readonly records: StreamRecords
  /** The index of the last record, at which the snapshot is taken. */
  readonly index: number
  readonly source: MachineSource
  /** A larger snapshot is not written. */
  readonly maxSnapshotBytes: number
}

/** What the thread receives. */
export interface CountedSnapshotJob extends SnapshotJob {
  /** The thread counts its calls to the disk here: first the started ones, then the ended ones. */
  readonly callCounts: Int32Array<SharedArrayBuffer>
}

/** The extension is `.ts` in the repository, and `.js` in a published package. */
const worker = new URL(`./snapshot-worker${extname(import.meta.url)}`, import.meta.url)

/**
 * Limits the young generation to save memory. V8 would give it about 60 MiB, and the thread's speed
 * is not critical.
 */
const resourceLimits = { maxYoungGenerationSizeMb: 12 }

/**
 * Resolves with the size of the state in bytes, after the thread has exited and freed its memory.
 */
export async function buildSnapshot(job: SnapshotJob, signal: AbortSignal): Promise<number> {
  const callCounts = new Int32Array(new SharedArrayBuffer(8))
  const calls: DiskCalls = {
    path: streamDir(job.dir, job.records.stream),
    get startedCount() {
      return Atomics.load(callCounts, 0)
    },
    get endedCount() {
      return Atomics.load(callCounts, 1)
    },
  }
  allDiskCalls.add(calls)
  try {
    return await runBeside(worker, { ...job, callCounts } satisfies CountedSnapshotJob, signal)
  } finally {
    allDiskCalls.delete(calls)
  }
}

/** Called in the worker thread. Creates an empty machine like that of the main thread. */
export async function loadMachine(source: MachineSource): Promise<StateMachine<unknown, unknown>> {
  type Machines = Readonly<Record<string, (options: unknown) => StateMachine<unknown, unknown>>>
  const { [source.create]: createMachine } = (await import(source.module)) as Machines
  if (createMachine === undefined) throw new Error(`${source.module} exports no ${source.create}`)
  return createMachine(source.options)
}

/**
 * Runs `file` with `job` in a worker thread that holds a second copy of the state. Resolves with
 * the thread's single message.
 */
export function runBeside<Result>(file: URL, job: unknown, signal: AbortSignal): Promise<Result> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    checkMemory()
    const thread = new Worker(file, { name: 'settee-snapshot', workerData: job, resourceLimits })
    const stop = (): void => void thread.terminate()
    signal.addEventListener('abort', stop)
    let result: Result | undefined
    thread.once('message', (message: Result) => (result = message))
    thread.once('error', reject)
    thread.once('exit', (code) => {
      signal.removeEventListener('abort', stop)
      if (result !== undefined) resolve(result)
      else reject(new Error(`the snapshot thread exited with code ${code}`))
    })
  })
}

/**
 * Throws if there is not enough memory for the thread, which holds a second copy of the state.
 * Exceeding the memory of the machine or container would get the process killed at every snapshot.
 */
function checkMemory(): void {
  const { rss, heapUsed } = process.memoryUsage()
  const limit = Math.min(process.constrainedMemory() || Infinity, os.totalmem())
  if (rss + heapUsed < limit) return
  const neededMib = Math.ceil(heapUsed / 2 ** 20)
  throw new Error(
    `a snapshot thread would need another ${neededMib} MiB of memory, which is not available`,
  )
}
