/** Runs the `bindings.cron` components of an application as jobs of the scheduler. */
import { isSetteeError, messageOf, remember, sleep } from '@settee/kit/internal'
import type { Run } from '@settee/scheduler/internal'
import { configOf, createLink, NotAttemptedError, Worker } from '@settee/scheduler/internal/managed'
import { downPauseMs, type AppChannel } from '../application/channel.ts'
import type { BlockHost } from '../block-host.ts'
import { describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { checkBindingMetadata, hasDirection } from './component.ts'
import { readCronJob, toJobName, type CronJob } from './cron-job.ts'
import { CronRegistration } from './cron-registration.ts'
import { deliverEvent, isSubscribed, type FollowUp, type Input } from './input.ts'
import type { Outputs } from './outputs.ts'

const retryPauseMs = 1000
const reviewPauseMs = 30_000
const maxConcurrentEvents = 64
/** How often a replica gives an event back because its application is down, before it fails. */
const maxReleases = 5
const maxReleasedEvents = 1000

export class CronBindings {
  readonly #runtime: BlockHost
  readonly #outputs: Outputs
  readonly #jobs = new Map<Component, CronJob>()
  readonly #releaseCounts = new Map<string, number>()
  #link: ReturnType<typeof createLink> | undefined
  #worker: Worker | undefined
  #closing: Promise<void> | undefined
  /** Each function ends one pause. */
  readonly #pauses = new Set<() => void>()

  /** @throws SETTEE_RUNTIME_BAD_OPTION. */
  constructor(runtime: BlockHost, components: readonly Component[], outputs: Outputs) {
    this.#runtime = runtime
    this.#outputs = outputs
    if (runtime.app === undefined) return
    for (const component of components) {
      if (component.type !== 'cron' || !hasDirection(component, 'input')) continue
      checkBindingMetadata(runtime.ctx.log, component, 'schedule replicas')
      this.#jobs.set(component, readCronJob(component))
    }
  }

  /** Does not wait, because neither a slow application nor the scheduler may delay the start. */
  open(): void {
    const { app, ctx } = this.#runtime
    if (app !== undefined) this.#maintain(app).catch(ctx.log.error)
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#close())
  }

  async #close(): Promise<void> {
    for (const end of this.#pauses) end()
    await this.#worker?.stop(this.#runtime.config.limits.drainTimeoutMs)
    await this.#link?.close()
  }

  async #maintain(app: AppChannel): Promise<void> {
    const { ctx, appId } = this.#runtime
    const link = (this.#link = createLink(ctx))
    const registration = new CronRegistration(link, appId, ctx.log)
    const names = Array.from(this.#jobs.keys(), ({ name }) => name)
    const removal = this.#repeat('look for the jobs of removed cron bindings', () =>
      registration.keepOnly(names).catch((error: unknown) => {
        // An application without cron bindings may have no right to use the scheduler.
        if (names.length > 0 || !isSetteeError(error) || error.retryable) throw error
      }),
    )
    const starts = Array.from(this.#jobs, ([component, job]) =>
      this.#repeat(`start ${describeComponent(component)}`, async () => {
        const isWanted = await isSubscribed(app, component)
        if (this.#closing !== undefined) return
        await registration.set(component.name, isWanted ? job : undefined)
        if (isWanted) await this.#serve(app, component, link)
        else ctx.log.info(`the application has not subscribed to the binding "${component.name}"`)
      }),
    )
    await Promise.all([removal, ...starts])
    if (registration.isEmpty) return link.close()
    while (await this.#pause(reviewPauseMs))
      await this.#repeat('review the jobs of cron bindings', () => registration.review())
  }

  async #serve(
    app: AppChannel,
    component: Component,
    link: ReturnType<typeof createLink>,
  ): Promise<void> {
    if (this.#closing !== undefined) return
    const { ctx, appId } = this.#runtime
    const isFirst = this.#worker === undefined
    const worker = (this.#worker ??= new Worker(ctx, link, configOf(ctx).concurrency))
    const name = toJobName(appId, component.name)
    const offer = { name, concurrency: maxConcurrentEvents, options: '', payload: '' }
    const policy = this.#runtime.resiliency.forComponent(component.name, 'Binding', 'Inbound')
    worker.add<CronJob>(offer, { name }, (run) => this.#fire({ app, component, policy }, run))
    if (isFirst) await worker.start()
  }

  async #fire(input: Input, run: Run<CronJob>): Promise<void> {
    const { idempotencyKey, scheduledAt, payload, signal } = run
    const metadata = {
      timeZone: payload.cronBinding.timeZone ?? 'Local',
      readTimeUTC: new Date().toISOString().replace('T', ' ').replace('Z', ' +0000 UTC'),
      'settee-idempotency-key': idempotencyKey,
      'settee-scheduled-at': scheduledAt.toISOString(),
    }
    let followUp: FollowUp | undefined
    try {
      followUp = await deliverEvent(input, metadata)
    } catch (error) {
      const releaseCount = this.#releaseCounts.get(idempotencyKey) ?? 0
      if (!input.app.isUnreachable(error) || releaseCount >= maxReleases) throw error
      remember(this.#releaseCounts, maxReleasedEvents, idempotencyKey, releaseCount + 1)
      await sleep(downPauseMs, this.#runtime.ctx.clock)
      throw new NotAttemptedError(messageOf(error))
    }
    if (followUp !== undefined) await this.#followUp(followUp, signal)
  }

  async #followUp(followUp: FollowUp, signal: AbortSignal): Promise<void> {
    const { storeName, writes, to, data, isParallel } = followUp
    for (const { key, value, ...options } of writes)
      await this.#runtime.blocks.state.set(storeName, key, value!, options)
    const send = (name: string): Promise<unknown> =>
      this.#outputs.invoke(name, { operation: 'create', data, metadata: {} }, signal)
    if (isParallel) {
      const sendings = to.map(send)
      await Promise.allSettled(sendings)
      await Promise.all(sendings)
    } else for (const name of to) await send(name)
  }

  /** Tries until `work` succeeds or the runtime closes, and logs each new reason of a failure. */
  async #repeat(action: string, work: () => Promise<void>): Promise<void> {
    let lastReason: string | undefined
    let pauseMs = retryPauseMs
    do {
      try {
        return await work()
      } catch (error) {
        if (this.#closing !== undefined) return
        const reason = messageOf(error)
        if (reason !== lastReason)
          this.#runtime.ctx.log.warn(`the runtime cannot ${action}, and tries again: ${reason}`)
        else pauseMs = Math.min(pauseMs * 2, reviewPauseMs)
        lastReason = reason
      }
    } while (await this.#pause(pauseMs))
  }

  /** Resolves with false if the runtime closes. */
  async #pause(delayMs: number): Promise<boolean> {
    if (this.#closing !== undefined) return false
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#runtime.ctx.clock.after(delayMs, resolve)
    this.#pauses.add(resolve)
    await promise
    this.#pauses.delete(resolve)
    timer.cancel()
    return this.#closing === undefined
  }
}
