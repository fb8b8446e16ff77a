/**
 * Dapr's `stateRetentionPolicy`. Before a workflow ends, it enqueues a delayed job. That job applies
 * the policy to whichever run has the id by then, so it is harmless after a retry or a new start.
 */
import { randomUUID } from 'node:crypto'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import type { Run } from '@settee/scheduler/internal'
import type { createLink, Worker } from '@settee/scheduler/internal/managed'
import type { BlockHost } from '../block-host.ts'
import type { WorkflowClient } from './client.ts'
import type { StatusName } from './messages.ts'

type Link = ReturnType<typeof createLink>

/** The payload of the job. @format */
interface Review {
  readonly id: string
  readonly isLast?: true
}

/** Lets the end be stored, and the waiting clients read it. */
const graceMs = 5000
/** The pause before a second review of a workflow whose end is not stored yet. */
const lateEndMs = 600_000
const maxConcurrentPurges = 16

export class Retention {
  readonly #runtime: BlockHost
  readonly #client: WorkflowClient
  readonly #link: Link
  readonly #job: string
  readonly #retentionMs: Readonly<Record<string, number | undefined>>

  constructor(runtime: BlockHost, client: WorkflowClient, link: Link) {
    this.#runtime = runtime
    this.#client = client
    this.#link = link
    this.#job = `${runtime.appId}:dapr:retention`
    this.#retentionMs = runtime.config.workflows?.retentionMs ?? {}
  }

  addTo(worker: Worker): void {
    if (Object.keys(this.#retentionMs).length === 0) return
    const name = this.#job
    const offer = { name, concurrency: maxConcurrentPurges, options: '{}', payload: '' }
    worker.add<Review>(offer, { name }, (run) => this.#review(run))
  }

  /** A failure must not keep the workflow from ending. */
  schedule(id: string, status: StatusName): Promise<unknown> | undefined {
    const retentionMs = this.#retentionMs[status]
    if (retentionMs === undefined) return undefined
    return this.#enqueue({ id }, retentionMs + graceMs).catch((error: unknown) =>
      this.#runtime.ctx.log.error(
        `the workflow ${JSON.stringify(id)} may outlast its stateRetentionPolicy: ${messageOf(error)}`,
      ),
    )
  }

  async #review({ payload: { id, isLast }, scheduledAt }: Run<Review>): Promise<void> {
    const identity = { appId: this.#runtime.appId, id }
    const state = await this.#client.get(identity, false)
    if (state === undefined) return
    const retentionMs = this.#retentionMs[state.status] ?? Infinity
    const leftMs =
      state.endedAt === undefined
        ? lateEndMs
        : state.endedAt + retentionMs + graceMs / 2 - scheduledAt.getTime()
    if (leftMs === Infinity || (isLast && leftMs > 0)) return
    if (leftMs > 0) return this.#enqueue({ id, isLast: true }, leftMs)
    await this.#client.purge(identity, false, false).catch((error: unknown) => {
      if (!isSetteeError(error, 'SETTEE_RUNTIME_NOT_FOUND')) throw error
    })
  }

  async #enqueue(review: Review, delayMs: number): Promise<void> {
    const call = { job: this.#job, id: randomUUID(), payload: JSON.stringify(review), delayMs }
    await this.#link.enqueue({ ...call, trace: '', at: 0, priority: 0 })
  }
}
