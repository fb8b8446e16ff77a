/** Brings single firings back into memory, and retries those whose rows could not be read. */
import { isSetteeError } from '@settee/kit/internal'
import type { Firing, Stub } from '../../core/state.ts'
import { jobError } from '../../errors.ts'
import type { Failures } from './failures.ts'
import type { EvictionPorts, Owner } from './ports.ts'
import type { RowCollector } from './row-collector.ts'
import type { HeadRow } from './row-format.ts'
import type { RowReader } from './row-reader.ts'

export interface WakerPorts extends EvictionPorts {
  readonly reader: RowReader
  readonly collector: RowCollector
  readonly failures: Failures
  readonly onWoken: () => void
}

/** A stub whose inbox is not empty, or a firing that is not loaded. */
type Task = Owner | Firing

const batchCount = 128
const retryPauseMs = 2000

export class Waker {
  readonly #ports: WakerPorts
  readonly #wakes = new Map<number, Promise<void>>()
  /** By firing id. No request waits for these. */
  readonly #tasks = new Map<number, Task>()
  #isWorking = false
  #isRetrying = false

  constructor(ports: WakerPorts) {
    this.#ports = ports
  }

  /**
   * Resolves when the stub is gone. The firing may not be loaded yet. Throws SETTEE_JOB_BUSY if the
   * row cannot be read, and what the journal throws.
   *
   * @param key the enqueue id, if it is known.
   * @param row the head row, if it has been read already.
   */
  wake(stub: Stub, key = '', row?: HeadRow): Promise<void> {
    const { id } = stub
    if (!this.#wakes.has(id)) {
      const wake = this.#wake(stub, key, row).finally(() => this.#wakes.delete(id))
      this.#wakes.set(id, wake)
    }
    return this.#wakes.get(id)!
  }

  /**
   * Throws SETTEE_JOB_BUSY if the rows cannot be read. If the firing has ended and its rows are gone,
   * that is no incident, and the code is SETTEE_JOB_NOT_FOUND.
   */
  async load(firing: Firing, row?: HeadRow): Promise<void> {
    const { host, reader, failures } = this.#ports
    if (reader.isLoaded(firing)) return
    const problem = await reader.load(firing, row)
    if (problem !== undefined && host.state.firings.get(firing.id) === firing)
      throw failures.add(firing, firing.key, problem)
    failures.rows.delete(firing.id)
    if (problem === undefined) return
    const message = `"${firing.job.name}" with id "${firing.key}" has ended, and a row of its history is ${problem}`
    throw jobError('SETTEE_JOB_NOT_FOUND', message)
  }

  /** Returns undefined if the firing has been woken in the meantime. */
  async readHead(stub: Stub, key = ''): Promise<HeadRow | undefined> {
    const { reader, failures } = this.#ports
    const row = await reader.readHead(stub, stub)
    if (!this.isCurrent(stub)) return undefined
    if (typeof row === 'string') throw failures.add(stub, key, row)
    return row
  }

  isCurrent({ job, id, write }: Stub): boolean {
    return this.#ports.host.state.stubs.get(job, id)?.write === write
  }

  /** Wakes or loads a firing soon, and keeps trying. */
  schedule(task: Task): void {
    if (this.#tasks.size === 0) queueMicrotask(() => void this.#work())
    this.#tasks.set(task.id, task)
  }

  sweep(): void {
    void this.#work()
    void this.#retry()
  }

  async #wake(stub: Stub, key: string, known: HeadRow | undefined): Promise<void> {
    const { host, failures, collector, onWoken } = this.#ports
    const { job, id, write } = stub
    const row = known ?? (await this.readHead(stub, key))
    if (row === undefined) return
    const payload = row.head.history === undefined ? row.rest.payload : ''
    const content = { job: job.name, firing: id, write, head: row.head, payload }
    if ((await host.writer.submit('wake', content)) === 0) return
    onWoken()
    if (row.parts.length === 0) failures.rows.delete(id)
    // The command has the payload of an ordinary job.
    if (row.head.history === undefined) collector.drop(stub, [stub])
    const firing = host.state.firings.get(id)
    if (firing === undefined) return
    // The parts need not delay the caller, which may only want to store a signal.
    this.load(firing, row).catch(() => this.schedule(firing))
  }

  /** Stops when the table or the journal fails. The next sweep continues. */
  async #work(): Promise<void> {
    const { isRunning, failures } = this.#ports
    if (this.#isWorking) return
    this.#isWorking = true
    for (let isWell = true; isWell && isRunning() && this.#tasks.size > 0;) {
      const batch = this.#tasks.values().take(batchCount).toArray()
      for (const { id } of batch) this.#tasks.delete(id)
      const results = await Promise.all(batch.map((task) => this.#attempt(task)))
      const failed = batch.filter(({ id }, i) => !results[i] && !failures.rows.has(id))
      for (const task of failed) if (!this.#tasks.has(task.id)) this.#tasks.set(task.id, task)
      isWell = failed.length === 0
    }
    this.#isWorking = false
  }

  /** Tries a batch of the firings with a missing or damaged row, and continues while some heal. */
  async #retry(): Promise<void> {
    const { host, isRunning, failures } = this.#ports
    if (this.#isRetrying) return
    this.#isRetrying = true
    for (let hasHealed = true; hasHealed && isRunning() && failures.rows.size > 0;) {
      const oldest = failures.rows.values().take(batchCount)
      const batch = oldest.filter(({ triedMs }) => triedMs <= host.steadyMs - retryPauseMs)
      const results = await Promise.all(batch.map((failure) => this.#heal(failure)))
      hasHealed = results.includes(true)
    }
    this.#isRetrying = false
  }

  async #heal({ job, id }: Owner): Promise<boolean> {
    const { host, failures, reader } = this.#ports
    if (!(await this.#attempt({ job, id }))) return false
    const firing = host.state.firings.get(id)
    if (firing !== undefined && !reader.isLoaded(firing)) return false
    failures.rows.delete(id)
    return true
  }

  /** Returns whether nothing is left to do. */
  async #attempt(task: Task): Promise<boolean> {
    const { stubs, firings } = this.#ports.host.state
    const stub = stubs.get(task.job, task.id)
    const firing = firings.get(task.id) ?? ('phase' in task ? task : undefined)
    try {
      if (stub !== undefined) await this.wake(stub)
      else if (firing !== undefined) await this.load(firing)
      return true
    } catch (error) {
      if (!isSetteeError(error)) throw error
      return error.code === 'SETTEE_JOB_NOT_FOUND'
    }
  }
}
