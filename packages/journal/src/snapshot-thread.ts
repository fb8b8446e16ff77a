/**
 * Snapshots beside the event loop. Encoding a large state takes seconds, in which nobody would be
 * answered, so a thread does it that shares nothing with this one: it restores the last snapshot
 * from the files, applies the records since with the same pure machine, and writes the next.
 */
import os from 'node:os'
import { extname } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { MachineSource } from './journal.ts'
import type { StateMachine } from './replica.ts'
import type { StreamRecords } from './stream-reader.ts'

export interface SnapshotJob {
  readonly dir: string
  readonly records: StreamRecords
  /** The last of them, at which the snapshot is taken. */
  readonly index: number
  readonly source: MachineSource
  /** A larger one is not written. */
  readonly maxSnapshotBytes: number
}

/** The repository runs the sources, a published package the compiled files. */
const worker = new URL(`./snapshot-worker${extname(import.meta.url)}`, import.meta.url)

/** Nobody waits for it, and V8 would give it some 60 MiB for young garbage. */
const resourceLimits = { maxYoungGenerationSizeMb: 12 }

/** Resolves with the size of the state in bytes when the thread has gone, and its memory too. */
export function buildSnapshot(job: SnapshotJob, signal: AbortSignal): Promise<number> {
  return runBeside(worker, job, signal)
}

/** In the thread: an empty machine like that of the event loop. */
export async function loadMachine(source: MachineSource): Promise<StateMachine<unknown, unknown>> {
  type Machines = Readonly<Record<string, (options: unknown) => StateMachine<unknown, unknown>>>
  const { [source.create]: createMachine } = (await import(source.module)) as Machines
  if (createMachine === undefined) throw new Error(`${source.module} exports no ${source.create}`)
  return createMachine(source.options)
}

/** Runs `file` with `job` in a thread that holds the state once more, and gives its one message. */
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
      else reject(new Error(`the thread that makes it ended with code ${code}`))
    })
  })
}

/**
 * The thread holds the whole state once more. Where that is more than the machine or container has,
 * the process would be killed for it, at every snapshot again.
 */
function checkMemory(): void {
  const { rss, heapUsed } = process.memoryUsage()
  const limit = Math.min(process.constrainedMemory() || Infinity, os.totalmem())
  if (rss + heapUsed < limit) return
  const neededMib = Math.ceil(heapUsed / 2 ** 20)
  throw new Error(`a thread of its own would need ${neededMib} MiB of memory more than there are`)
}
