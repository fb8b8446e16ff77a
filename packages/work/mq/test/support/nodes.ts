/** Cluster nodes in their own processes, and clients that discover them. */
import type { ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { forkNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { processLogger, Secret, sleep, systemClock, systemRandom } from '@settee/kit'
import { FrameEngine } from '../../src/client/frame-engine.ts'
import type { Delivery, Engine } from '../../src/protocol/engine.ts'

const waitLimitMs = 90_000

/** Empty if the queue is unreachable. */
export function receiveSome(
  engine: Engine,
  topic: string,
  group: string,
): Promise<readonly Delivery[]> {
  const terms = { tags: [], maxAttempts: 0, startsAtEnd: false, leaseMs: 60_000, waitMs: 200 }
  return engine
    .receive({ topic, group, maxCount: 500, ...terms }, new AbortController().signal)
    .catch(() => sleep(10).then(() => []))
}

export interface NodeProcess {
  readonly index: number
  readonly dir: string
  readonly child: ChildProcess
  /** As the node last reported it; `inSyncCount` is 0 unless the node leads. */
  status: {
    readonly address: string
    readonly remotingAddress?: string
    readonly inSyncCount: number
    readonly epoch: number
    readonly isWaiting?: boolean
  }
}

export class NodeProcesses {
  readonly all: NodeProcess[] = []
  readonly #stack = new AsyncDisposableStack()
  readonly #dir = createTemporaryFolder(this.#stack)
  readonly #journal: string
  readonly #onMove = new Set<() => void>()
  readonly #engines: FrameEngine[] = []
  /** The node that most recently reported that it serves. */
  #leader: NodeProcess['status'] = { address: '', inSyncCount: 0, epoch: 0 }

  constructor(databaseUrl: string) {
    this.#journal = `${databaseUrl}?cluster=${randomUUID()}`
  }

  /** Nodes with the same `index` share a data directory. */
  async start(index: number, flags: readonly string[] = []): Promise<void> {
    const dir = join(this.#dir, String(index))
    const argv = [`--journal=${this.#journal}`, `--data=${dir}`, '--cluster.port=0', ...flags]
    const { child } = forkNode(this.#stack, [
      new URL('../node-process.ts', import.meta.url),
      ...argv,
    ])
    const node = (this.all[index] = { index, dir, child, status: { ...this.#leader, epoch: 0 } })
    child.on('message', (status: NodeProcess['status']) => {
      node.status = status
      if (status.address === '' || status.inSyncCount === 0 || status.epoch <= this.#leader.epoch)
        return
      this.#leader = status
      for (const listener of this.#onMove) listener()
    })
    await once(child, 'message', { signal: AbortSignal.timeout(waitLimitMs) })
  }

  /** Waits for a leader with this many in-sync replicas. */
  leader(inSyncCount: number): Promise<NodeProcess> {
    const fits = ({ child, status }: NodeProcess): boolean =>
      child.connected && status.epoch === this.#leader.epoch && status.inSyncCount === inSyncCount
    return until(() => this.all.find(fits))
  }

  /** The client follows each new leader. */
  connect(): FrameEngine {
    const onMove = (listener: () => void) => {
      this.#onMove.add(listener)
      return () => void this.#onMove.delete(listener)
    }
    const engine = new FrameEngine({
      address: Object.assign(async () => this.#leader.address, { onMove }),
      client: `test-${this.#engines.length}`,
      token: new Secret(''),
      timeoutMs: waitLimitMs,
      clock: systemClock,
      random: systemRandom,
      log: processLogger,
    })
    this.#engines.push(engine)
    return engine
  }

  async kill({ child }: NodeProcess): Promise<void> {
    if (child.kill('SIGKILL')) await once(child, 'exit')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const engine of this.#engines) await engine.close()
    await this.#stack.disposeAsync()
  }
}
