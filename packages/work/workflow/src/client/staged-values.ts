/**
 * Stores a value that does not fit into a transaction branch in the scheduler, so that the branch
 * needs only a reference to it.
 */
import { randomUUID } from 'node:crypto'
import type { SignalBranches } from '@settee/scheduler/internal/durable'
import { stagedRef, type HistoryApi } from '@settee/scheduler/internal/histories'

/** The context of the branch that deletes a staged value after a rollback. @format */
export interface StagedValue {
  readonly job: string
  readonly id: ''
  readonly signalId: ''
  /** The reference. */
  readonly text: string
  readonly kind: 'staged'
}

/** In Base64, this many bytes fit into the context of a branch. */
const maxInlineBytes = 32 * 1024
const referencePrefix = stagedRef('')

export class StagedValues {
  readonly #link: HistoryApi
  readonly #branches: SignalBranches

  constructor(link: HistoryApi, branches: SignalBranches) {
    this.#link = link
    this.#branches = branches
  }

  /**
   * Call it inside a transaction. The branch that deletes the value joins first, so that a crash
   * leaves nothing behind.
   */
  readonly shorten = async (job: string, text: string): Promise<string> => {
    if (Buffer.byteLength(text) <= maxInlineBytes) return text
    const stageId = randomUUID()
    const staged: StagedValue = {
      job,
      id: '',
      signalId: '',
      text: stagedRef(stageId),
      kind: 'staged',
    }
    const summary = `keep a large value for ${job}`
    await this.#branches.joinWithCancel(staged, { summary, lane: job })
    await this.#link.stage(job, stageId, text)
    return staged.text
  }

  readonly release = async (job: string, text: string): Promise<void> => {
    if (text.startsWith(referencePrefix))
      await this.#link.unstage(job, text.slice(referencePrefix.length))
  }
}
