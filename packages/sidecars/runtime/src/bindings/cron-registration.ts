/**
 * Keeps the scheduler's jobs equal to the cron bindings of the running replicas. A replica that
 * starts stores its own jobs and deletes the others. Afterwards it restores its missing jobs at
 * once, but reverts another replica's change only after a while. So a rollout does not make the
 * versions alternate quickly, and the jobs are right after both a rollout and a rollback.
 */
import { randomUUID } from 'node:crypto'
import type { Logger } from '@settee/kit/internal'
import type { createLink } from '@settee/scheduler/internal/managed'
import { toJobName, type CronJob } from './cron-job.ts'

type Link = ReturnType<typeof createLink>

/** The number of reviews in a row that must find a difference before it is reverted. */
const toleratedReviews = 10
const unset = { at: 0, delayMs: 0 }

export class CronRegistration {
  readonly #link: Link
  readonly #appId: string
  readonly #log: Pick<Logger, 'warn'>
  /** By the name of the binding. Undefined means that the job must not exist. */
  readonly #wanted = new Map<string, CronJob | undefined>()
  readonly #differenceCounts = new Map<string, number>()

  constructor(link: Link, appId: string, log: Pick<Logger, 'warn'>) {
    this.#link = link
    this.#appId = appId
    this.#log = log
  }

  get isEmpty(): boolean {
    return this.#wanted.size === 0
  }

  /** Stores a job, or deletes it if `job` is undefined. An unchanged job keeps its times. */
  async set(name: string, job: CronJob | undefined): Promise<void> {
    const names = this.#namesOf(name)
    if (job === undefined) await this.#link.deleteJob(names)
    else {
      await this.#link.putJob({
        ...names,
        requestId: randomUUID(),
        handler: names.job,
        options: JSON.stringify(job.cronBinding),
        payload: JSON.stringify(job),
        start: unset,
        end: unset,
        count: 0,
        overwrites: true,
      })
    }
    this.#wanted.set(name, job)
    this.#differenceCounts.delete(name)
  }

  /** Deletes the jobs of all cron bindings but these. */
  async keepOnly(names: readonly string[]): Promise<void> {
    let after = 0
    do {
      const { payloads, next } = await this.#link.listJobs(this.#appId, after)
      for (const payload of payloads) {
        const { name, cronBinding } = JSON.parse(payload) as Partial<CronJob>
        if (cronBinding !== undefined && !names.includes(name!)) await this.set(name!, undefined)
      }
      after = next
    } while (after !== 0)
  }

  async review(): Promise<void> {
    for (const [name, job] of this.#wanted) {
      const stored = await this.#link.getJob(this.#namesOf(name))
      const isRight = stored === (job === undefined ? '' : JSON.stringify(job))
      const count = isRight ? 0 : (this.#differenceCounts.get(name) ?? 0) + 1
      this.#differenceCounts.set(name, count)
      if (isRight || (stored !== '' && count < toleratedReviews)) continue
      this.#log.warn(
        `the job of the cron binding "${name}" differs from the components of this replica, and is reset; give all replicas the same components and time zone`,
      )
      await this.set(name, job)
    }
  }

  #namesOf(name: string): { app: string; job: string } {
    return { app: this.#appId, job: toJobName(this.#appId, name) }
  }
}
