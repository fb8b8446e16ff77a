/**
 * Makes the runtime a worker of the scheduler for as long as the application has a worker. So a
 * replica without one takes no workflow, and the operator sees when no replica has one.
 */
import { jobLimits } from '@settee/durable/internal'
import { callWithContext, messageOf } from '@settee/kit/internal'
import { HandledRun } from '@settee/scheduler/internal/durable'
import { HistoryLink } from '@settee/scheduler/internal/histories'
import { createLink, Worker } from '@settee/scheduler/internal/managed'
import type { BlockHost } from '../block-host.ts'
import type { WorkflowClient } from './client.ts'
import { runAttempt, type RunOptions } from './engine.ts'
import type { IgnoredFields } from './ignored-fields.ts'
import { Retention } from './retention.ts'
import { jobOfApp } from './stored.ts'
import { WorkItems } from './work-items.ts'

/** How many workflows of one runtime can have a running turn or activity. */
const maxActiveWorkflows = 1024
/** How long the attempts may take to suspend their workflows. */
const suspendTimeoutMs = 2000

export class WorkflowWorker {
  readonly items: WorkItems
  readonly #runtime: BlockHost
  readonly #client: WorkflowClient
  readonly #ignored: IgnoredFields
  readonly #leaving = new Set<Promise<void>>()
  #leave: ((limitMs: number) => Promise<void>) | undefined

  constructor(runtime: BlockHost, client: WorkflowClient, ignored: IgnoredFields) {
    this.#client = client
    this.#ignored = ignored
    this.#runtime = runtime
    this.items = new WorkItems(runtime.ctx.clock, runtime.config.workflows, (hasWorkers) => {
      if (!hasWorkers) this.#startLeaving(suspendTimeoutMs)
      // The worker's timers and sockets must not inherit the context of a request.
      else if (runtime.phase !== 'stopping') callWithContext({}, () => this.#join())
    })
  }

  /** Waits for the running turns and activities, and leaves the later ones to other replicas. */
  async close(): Promise<void> {
    const { ctx, config } = this.#runtime
    const { drainTimeoutMs } = config.limits
    const timer = ctx.clock.after(drainTimeoutMs, () => this.items.releaseAll())
    this.#startLeaving(drainTimeoutMs + suspendTimeoutMs)
    await Promise.all(this.#leaving)
    timer.cancel()
    this.items.endStreams()
  }

  #join(): void {
    const { ctx, config, appId } = this.#runtime
    const link = createLink(ctx)
    const worker = new Worker(ctx, link, maxActiveWorkflows)
    const retention = new Retention(this.#runtime, this.#client, link)
    retention.addTo(worker)
    const options: RunOptions = {
      appId,
      namespace: ctx.identity.namespace,
      items: this.items,
      link: new HistoryLink(link.caller),
      connection: link.caller,
      clock: ctx.clock,
      random: ctx.random,
      turnTimeoutMs: config.limits.appTimeoutMs,
      maxMessageBytes: config.limits.maxBodyBytes,
      isLeaving: () => worker.isDraining,
      ignored: this.#ignored,
      retention,
    }
    const { workerConcurrency: _concurrency, ...jobOptions } = jobLimits
    const name = jobOfApp(appId)
    const offer = {
      name,
      concurrency: maxActiveWorkflows,
      options: JSON.stringify(jobOptions),
      payload: '',
    }
    worker.add(offer, { name }, async (run) => {
      const attempt = HandledRun.attemptOf(run)
      attempt.checkpoint = await runAttempt(options, attempt)
    })
    void worker.start()
    this.#leave = (limitMs) => worker.stop(limitMs).finally(() => link.close())
  }

  #startLeaving(limitMs: number): void {
    const leaving = this.#leave?.(limitMs)
      .catch((error: unknown) =>
        this.#runtime.ctx.log.warn(`the workflows could not be suspended: ${messageOf(error)}`),
      )
      .finally(() => this.#leaving.delete(leaving!))
    if (leaving !== undefined) this.#leaving.add(leaving)
    this.#leave = undefined
  }
}
