/** Runs the snapshot thread, which uses an engine of the main thread and opens no connection. */
import { randomUUID } from 'node:crypto'
import { extname } from 'node:path'
import { BroadcastChannel } from 'node:worker_threads'
import { runBeside } from '@settee/journal/internal'
import { messageOf } from '@settee/kit/internal'
import type { Snapshot } from '../../core/checkpoint.ts'
import type { Engine } from '../../core/engine.ts'
import type { SnapshotJob } from './checkpoints.ts'

/** The calls that the thread makes, one at a time. */
export type ThreadEngine = Pick<Engine, 'readLease' | 'read' | 'readPart' | 'writePart' | 'close'>
type Call = [method: Exclude<keyof ThreadEngine, 'close'>, ...values: unknown[]]
type Reply = { readonly result?: unknown; readonly failure?: string }

/** The repository runs the sources, and a published package runs the compiled files. */
const workerUrl = new URL(`./snapshot-worker${extname(import.meta.url)}`, import.meta.url)

/** Answers the thread's calls on a new channel until it has ended. */
export async function buildInWorker(
  job: SnapshotJob,
  engine: ThreadEngine,
  signal: AbortSignal,
): Promise<readonly Snapshot[]> {
  const channel = new BroadcastChannel(randomUUID())
  let isOpen = true
  const reply = (message: Reply): void => {
    if (isOpen) channel.postMessage(message)
  }
  channel.addEventListener('message', (event) => {
    const [method, ...values] = (event as MessageEvent).data as Call
    const call = engine[method] as (...values: unknown[]) => Promise<unknown>
    call.apply(engine, values).then(
      (result) => reply({ result }),
      (error: unknown) => reply({ failure: messageOf(error) }),
    )
  })
  try {
    return await runBeside(workerUrl, { ...job, channel: channel.name }, signal)
  } finally {
    isOpen = false
    channel.close()
  }
}

export function borrowEngine(channelName: string): ThreadEngine {
  const channel = new BroadcastChannel(channelName)
  const call = async <Result>(...message: Call): Promise<Result> => {
    const replied = new Promise((resolve) => {
      channel.addEventListener('message', resolve, { once: true })
    })
    channel.postMessage(message)
    const { result, failure } = ((await replied) as MessageEvent).data as Reply
    if (failure !== undefined) throw new Error(failure)
    return result as Result
  }
  return {
    readLease: (number) => call('readLease', number),
    read: (after, last) => call('read', after, last),
    readPart: (key, part) => call('readPart', key, part),
    // Copied, because posting a view would copy the whole snapshot.
    writePart: (key, part, bytes) => call('writePart', key, part, new Uint8Array(bytes)),
    close: () => channel.close(),
  }
}
