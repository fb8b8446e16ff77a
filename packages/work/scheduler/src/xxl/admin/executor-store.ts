/** Stores which executors are registered and which runs they were sent, for use after a restart. */
import { JsonCommands, type AppContext } from '@settee/boot/internal'
import type { Replica } from '@settee/journal/internal'
import type { Authentication } from '@settee/wire/internal'
import type { Start } from '../../protocol/worker-api.ts'

/** What is needed to follow an attempt after it was sent. */
export type SentRun = Pick<Start, 'token' | 'startedAt' | 'wantsResult'>

export interface Entry {
  readonly app: string
  readonly address: string
  /** Absent in entries of earlier releases. It holds no secret. */
  readonly authentication?: Authentication
  /** The executor has left or expired, and is kept only for its runs. Its address may be reused. */
  readonly isWithdrawn: boolean
  /**
   * The runs that were sent. This list is durable before `/run` is sent, so a run that is not
   * listed was never sent. A run of another partition has `remote`, because partition 0 has no
   * other record of it.
   */
  readonly sent: readonly (readonly [
    token: number,
    jobId: number,
    remote?: Omit<SentRun, 'token'>,
  ])[]
}

type Command = readonly [worker: string, entry: Entry | null]

export class ExecutorStore extends JsonCommands<Command> {
  entries: Map<string, Entry> = new Map()
  readonly #replica: Replica<Command, void>

  constructor({ replicate }: Pick<AppContext, 'replicate'>) {
    super()
    this.#replica = replicate(this)
  }

  /**
   * Null removes the entry. Resolves with whether the write is durable; the journal logs failures.
   */
  write(worker: string, entry: Entry | null): Promise<boolean> {
    return new Promise((resolve) =>
      this.#replica.propose([worker, entry], (error) => resolve(error === undefined)),
    )
  }

  apply([worker, entry]: Command): void {
    if (entry === null) this.entries.delete(worker)
    else this.entries.set(worker, entry)
  }

  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify([...this.entries]))
  }

  restore(bytes: Uint8Array): void {
    this.entries = new Map(JSON.parse(Buffer.from(bytes).toString()) as [string, Entry][])
  }
}
