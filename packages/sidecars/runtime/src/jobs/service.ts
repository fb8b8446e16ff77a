/** Stores the application's jobs in the scheduler, and delivers their firings. */
import { randomUUID } from 'node:crypto'
import { statusOf } from '@settee/grpc/internal'
import { currentContext, isSetteeError, messageOf, sleep } from '@settee/kit/internal'
import type { Run } from '@settee/scheduler/internal'
import {
  checkSmallPayload,
  configOf,
  createLink,
  NotAttemptedError,
  Worker,
} from '@settee/scheduler/internal/managed'
import { downPauseMs, type AppChannel } from '../application/channel.ts'
import { badRequest, runtimeError } from '../errors.ts'
import { daprCallbackService } from '../protocol/fields.ts'
import type { BlockHost } from '../block-host.ts'
import { parseJob, toSchedulerName, translateJob, type JobDefinition } from './definition.ts'
import { jobEvent, toAny, toBody } from './messages.ts'

/** The name by which stored jobs find the runtime's worker. @format */
const handler = 'runtime-job'
const maxConcurrentJobs = 64
const postVerb = 3

export class Jobs {
  readonly #runtime: BlockHost
  /** Not the process's shared connection, because this worker stops with the deliveries. */
  #connection: ReturnType<typeof createLink> | undefined
  #isStopped = false
  #worker: Worker | undefined

  constructor(runtime: BlockHost) {
    this.#runtime = runtime
  }

  /** Connects at first use, because `stop` is not called if another block cannot be created. */
  get #link(): ReturnType<typeof createLink> {
    if (this.#isStopped) throw runtimeError('SETTEE_RUNTIME_NOT_READY', 'the runtime has stopped')
    return (this.#connection ??= createLink(this.#runtime.ctx))
  }

  async open(): Promise<void> {
    const { ctx, app } = this.#runtime
    if (app === undefined) return
    const offer = { name: handler, concurrency: maxConcurrentJobs, options: '', payload: '' }
    this.#worker = new Worker(ctx, this.#link, configOf(ctx).concurrency)
    this.#worker.add<JobDefinition>(offer, { name: handler }, (run) => this.#deliver(app, run))
    await this.#worker.start()
  }

  async close(): Promise<void> {
    await this.#worker?.stop(this.#runtime.config.limits.drainTimeoutMs)
  }

  async stop(): Promise<void> {
    await this.close()
    this.#isStopped = true
    await this.#connection?.close()
  }

  async schedule(job: JobDefinition, overwrites: boolean): Promise<void> {
    const own = { handler, overwrites, requestId: randomUUID(), payload: JSON.stringify(job) }
    const request = { ...this.#nameOf(job.name), ...translateJob(job), ...own }
    checkSmallPayload(request.job, request.payload)
    if (await change(() => this.#link.putJob(request))) return
    throw runtimeError(
      'SETTEE_RUNTIME_BAD_REQUEST',
      `job "${job.name}" already exists; set overwrite to replace it`,
      { status: 409, details: { grpcStatus: 'ALREADY_EXISTS' } },
    )
  }

  async get(name: string): Promise<JobDefinition> {
    const payload = await this.#link.getJob(this.#nameOf(name))
    if (payload !== '') return parseJob(payload)
    throw runtimeError('SETTEE_RUNTIME_NOT_FOUND', `job not found: ${JSON.stringify(name)}`)
  }

  /** Does nothing if the job does not exist. */
  async delete(name: string): Promise<void> {
    await change(() => this.#link.deleteJob(this.#nameOf(name)))
  }

  async deleteByPrefix(prefix: string): Promise<void> {
    for (const { name } of await this.list()) if (name.startsWith(prefix)) await this.delete(name)
  }

  async list(): Promise<JobDefinition[]> {
    const jobs: JobDefinition[] = []
    for (let after = 0; ;) {
      const { payloads, next } = await this.#link.listJobs(this.#runtime.appId, after)
      for (const payload of payloads) jobs.push(parseJob(payload))
      if (next === 0) return jobs.filter((job) => !('cronBinding' in job))
      after = next
    }
  }

  #nameOf(name: string): { app: string; job: string } {
    const { appId } = this.#runtime
    return { app: appId, job: toSchedulerName(appId, name) }
  }

  async #deliver(app: AppChannel, { payload: job, ...run }: Run<JobDefinition>): Promise<void> {
    const headers = {
      'settee-idempotency-key': run.idempotencyKey,
      'settee-attempt': String(run.attempt),
      'settee-scheduled-at': run.scheduledAt.toISOString(),
    }
    try {
      if (app.address.protocol === 'grpc') return await callOnJobEvent(app, job, headers)
      const path = `/job/${encodeURIComponent(job.name).replaceAll('%2F', '/')}`
      const { status } = await app.request({
        method: 'POST',
        path,
        headers: { ...headers, 'content-type': 'application/json' },
        body: toBody(job),
      })
      if (status < 200 || status > 299)
        throw new Error(`the application has responded to POST ${path} with the status ${status}`)
    } catch (error) {
      if (!app.isUnreachable(error)) throw error
      await sleep(downPauseMs, this.#runtime.ctx.clock)
      throw new NotAttemptedError(messageOf(error))
    }
  }
}

async function callOnJobEvent(
  app: AppChannel,
  job: JobDefinition,
  metadata: Record<string, string>,
): Promise<void> {
  const { name } = job
  const data = toAny(job)
  const fields = { name, data, method: `job/${name}`, contentType: data?.typeUrl }
  const request = jobEvent.encode({ ...fields, httpExtension: { verb: postVerb } })
  try {
    await app.call(`${daprCallbackService}/OnJobEvent`, request, { metadata })
  } catch (error) {
    if (statusOf(error) !== 'UNIMPLEMENTED') throw error
    await app.call(`${daprCallbackService}Alpha/OnJobEventAlpha1`, request, { metadata })
  }
}

async function change(send: () => Promise<boolean>): Promise<boolean> {
  if (currentContext().xid !== undefined)
    throw badRequest('a rollback cannot undo a change of a job; send the request without the xid')
  try {
    return await send()
  } catch (error) {
    // SDKs would repeat the request after 503.
    if (!isSetteeError(error, 'SETTEE_JOB_UNCONFIRMED')) throw error
    const message = `${error.message}; read the job to see whether it was changed`
    throw runtimeError('SETTEE_RUNTIME_UNCONFIRMED', message, { cause: error })
  }
}
