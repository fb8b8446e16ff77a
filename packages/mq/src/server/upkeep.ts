/**
 * Keeps the queue within its space: measures backlog and disk, says when a message cannot be taken,
 * and runs retention and snapshots. Each round compares what is with what should be, so a round
 * that fails costs nothing but time.
 */
import { messageOf, type Logger } from '@settee/kit'
import { backlogBytesOf } from '../core/backlog.ts'
import type { Topic } from '../core/topic.ts'
import { dropFirstSegment, removeDropped } from './retention.ts'
import type { Store } from './store.ts'

/** What the queue cannot do by itself, for as long as that lasts. */
export interface Problem {
  readonly sentence: string
  readonly since: number
}

/** After a job has failed, in ms. */
const pauseMs = 5000

export class Upkeep {
  /** By what cannot be done, such as `old messages cannot be removed`. */
  readonly problems = new Map<string, Problem>()
  readonly #store: Store
  readonly #log: Logger
  readonly #readFreeBytes: () => Promise<number>
  readonly #backlogs = new Map<Topic, number>()
  #backlogBytes = 0
  #freeBytes = Infinity
  #removedBefore = 1
  /** From when each job may run again, in steady ms; Infinity while it runs. */
  readonly #jobs = new Map<string, number>()
  #isStopped = false

  constructor(store: Store, log: Logger, readFreeBytes: () => Promise<number>) {
    this.#store = store
    this.#log = log
    this.#readFreeBytes = readFreeBytes
  }

  backlogBytesOf(topic: Topic): number {
    return this.#backlogs.get(topic) ?? 0
  }

  /** Why no topic takes messages now; undefined when they do. */
  get shortage(): string | undefined {
    const { minFreeBytes, retentionBytes } = this.#store.limits
    if (this.#freeBytes < minFreeBytes) {
      return `the disk of the queue has less than ${mebibytes(minFreeBytes)} free (--mq.min-free); make space`
    }
    if (this.#backlogBytes >= retentionBytes / 2) {
      return (
        `${mebibytes(retentionBytes / 2)} of messages are not finished, which is half of ` +
        '--mq.retention-size; see with `settee mq lag` who is behind'
      )
    }
    return this.#store.sizeBytes > 1.5 * retentionBytes + this.#store.limits.segmentBytes
      ? 'the queue is far over --mq.retention-size, and old messages are not removed yet'
      : undefined
  }

  /** Why `topic` alone takes no messages now. */
  shortageOf(topic: Topic): string | undefined {
    const limit = this.#store.limits.retentionBytes / 4
    if (this.backlogBytesOf(topic) < limit) return undefined
    return (
      `${mebibytes(limit)} of ${topic.name} are not finished, which is a quarter of ` +
      '--mq.retention-size; let its consumers catch up, or unsubscribe a group that is gone'
    )
  }

  /** Between two measurements all that comes counts. */
  onStored(topic: Topic, sizeBytes: number): void {
    this.#backlogs.set(topic, this.backlogBytesOf(topic) + sizeBytes)
    this.#backlogBytes += sizeBytes
    this.#freeBytes -= sizeBytes
  }

  tick(): void {
    const store = this.#store
    this.#backlogs.clear()
    this.#backlogBytes = 0
    for (const topic of store.state.topics.values()) {
      const sizeBytes = backlogBytesOf(topic, store.state.firstSegment)
      this.#backlogs.set(topic, sizeBytes)
      this.#backlogBytes += sizeBytes
    }
    this.run('the free space of the disk is unknown', () => this.#measureDisk())
    this.run('old messages cannot be removed', () => this.#retain())
    this.run('no snapshot can be saved', async () => {
      if (store.isSnapshotDue) await store.saveSnapshot()
    })
  }

  /** Runs `job` unless it runs, or has failed a moment ago. `what` says what its failure means. */
  run(what: string, job: () => Promise<void>): void {
    if (this.#isStopped || (this.#jobs.get(what) ?? 0) > this.#store.steadyMs) return
    this.#jobs.set(what, Infinity)
    job().then(
      () => this.forget(what),
      (error: unknown) => {
        this.#jobs.set(what, this.#store.steadyMs + pauseMs)
        this.report(what, error)
      },
    )
  }

  /** Said once in the log, and to people until {@link forget}. */
  report(what: string, error: unknown): void {
    if (this.#isStopped || this.problems.has(what)) return
    const sentence = `${what}: ${messageOf(error)}`
    this.problems.set(what, { sentence, since: this.#store.clock.now() })
    this.#log.warn(sentence)
  }

  forget(what: string): void {
    this.#jobs.delete(what)
    if (this.problems.delete(what)) this.#log.info(`it is over that ${what}`)
  }

  stop(): void {
    this.#isStopped = true
  }

  async #measureDisk(): Promise<void> {
    this.#freeBytes = await this.#readFreeBytes()
  }

  async #retain(): Promise<void> {
    const store = this.#store
    const { state } = store
    // Not those that the copies of this round go to.
    for (let left = state.segmentTimes.length - 1; !this.#isStopped; left--) {
      if (this.#removedBefore < state.firstSegment) {
        await removeDropped(store)
        this.#removedBefore = state.firstSegment
        await this.#measureDisk()
      }
      if (left <= 0 || !this.#isFirstSegmentDue()) return
      await dropFirstSegment(store)
    }
  }

  #isFirstSegmentDue(): boolean {
    const { state, limits, clock, sizeBytes } = this.#store
    if (clock.now() - state.segmentTimes[0]! > limits.retentionMs) return true
    const isTight = sizeBytes > limits.retentionBytes || this.#freeBytes < limits.minFreeBytes
    // What is nearly all needed would be copied round and round.
    return isTight && sizeBytes > 1.5 * this.#backlogBytes + 2 * limits.segmentBytes
  }
}

function mebibytes(sizeBytes: number): string {
  return `${Math.round(sizeBytes / 2 ** 20)} MiB`
}
