/** Records what is wrong with the table and with single rows, and reports it as incidents. */
import type { Incident } from '@settee/boot/internal'
import type { RowStore } from '@settee/journal/internal/tables'
import { isSetteeError, messageOf, oneLine, several } from '@settee/kit/internal'
import { isEndedKind } from '../../core/blocks/block.ts'
import type { Block } from '../../core/state.ts'
import { jobError } from '../../errors.ts'
import type { EvictionHost, Owner } from './ports.ts'

export type RowProblem = 'missing' | 'damaged'

export interface RowFailure extends Owner {
  /** The enqueue id, or empty if only the row has it. */
  readonly key: string
  readonly problem: RowProblem
  readonly since: number
  /** The steady time of the last attempt. */
  readonly triedMs: number
}

type Operation = 'read' | 'write' | 'remove'

interface Outage {
  readonly problem: string
  readonly since: number
  /**
   * Whether the whole database was failing at the last attempt. Such an outage is over when the
   * database is back, although the next attempt may come later.
   */
  readonly hasDatabaseCause?: boolean
}

const maxFailures = 100_000
const maxIncidents = 50
const maxLoggedFailures = 20
/** An operation that takes longer than this is an incident. */
const slowMs = 5000

export class Failures {
  /** By firing id, in the order of their last attempts. */
  readonly rows = new Map<number, RowFailure>()
  /** The same for the blocks of open firings. */
  readonly blocks = new Map<Block, Omit<RowFailure, keyof Owner | 'key'>>()
  /** Whether a failure was not recorded, because there were too many. */
  hasOverflowed = false
  readonly #host: EvictionHost
  readonly #store: Pick<RowStore, 'isFailing'>
  readonly #count: (cause: RowProblem | 'table') => void
  readonly #outages = new Map<Operation, Outage>()
  readonly #pending = new Set<{ readonly startedMs: number }>()

  constructor(host: EvictionHost, store: RowStore, count: (cause: RowProblem | 'table') => void) {
    this.#host = host
    this.#store = store
    this.#count = count
  }

  /** Waits for an operation of the store. Its failure becomes SETTEE_JOB_BUSY. */
  async watch<Result>(operation: Operation, result: Promise<Result>): Promise<Result> {
    const pending = { startedMs: this.#host.steadyMs }
    this.#pending.add(pending)
    try {
      const value = await result
      this.#outages.delete(operation)
      return value
    } catch (cause) {
      const problem = oneLine(messageOf(cause))
      const earlier = this.#outages.get(operation)
      if (earlier === undefined) this.#host.log.warn(describeOutage(problem))
      const since = earlier?.since ?? this.#host.now
      this.#outages.set(operation, {
        problem,
        since,
        hasDatabaseCause: this.#store.isFailing === true,
      })
      this.#count('table')
      throw jobError('SETTEE_JOB_BUSY', describeOutage(problem), { cause })
    } finally {
      this.#pending.delete(pending)
    }
  }

  /** Call this when no work needs the operation any longer. */
  forgetOutage(operation: Operation): void {
    this.#outages.delete(operation)
  }

  /** Returns the error for the request that needed the row. Every client retries its code. */
  add({ job, id }: Owner, knownKey: string, problem: RowProblem): Error {
    const { now, steadyMs: triedMs, log } = this.#host
    const earlier = this.rows.get(id)
    const key = knownKey || (earlier?.key ?? '')
    const failure = { job, id, key, problem, since: earlier?.since ?? now, triedMs }
    if (earlier === undefined) this.#count(problem)
    if (earlier === undefined && this.rows.size < maxLoggedFailures)
      log.error(describeFailure(failure))
    this.rows.delete(id)
    if (this.rows.size < maxFailures) this.rows.set(id, failure)
    else this.hasOverflowed = true
    return jobError('SETTEE_JOB_BUSY', describeFailure(failure), { details: { row: problem } })
  }

  /** Like {@link add}. The loss of ended firings is no incident, because nothing waits for them. */
  addBlock(block: Block, problem: RowProblem): Error {
    const { now, steadyMs: triedMs, log } = this.#host
    const earlier = this.blocks.get(block)
    const message = describeBlock(block, problem)
    if (earlier === undefined) this.#count(problem)
    if (earlier === undefined && this.blocks.size < maxLoggedFailures) log.error(message)
    this.blocks.delete(block)
    if (!isEndedKind(block.kind))
      this.blocks.set(block, { problem, since: earlier?.since ?? now, triedMs })
    return jobError('SETTEE_JOB_BUSY', message, { details: { row: problem } })
  }

  *incidents(): Generator<Omit<Incident, 'module'>> {
    const outage =
      this.#outages.values().find((one) => !one.hasDatabaseCause) ?? this.#findSlowOperation()
    // An incident of the database names the cause once for all its users.
    if (outage !== undefined && !this.#store.isFailing) {
      const { problem, since } = outage
      const message = describeOutage(problem)
      yield { id: 'job:table', kind: 'table', values: { problem }, message, since, page: '/jobs' }
    }
    for (const [block, { problem, since }] of this.blocks.entries().take(maxIncidents)) {
      const { job, write, firstId } = block
      yield {
        id: `job:block:${write}`,
        kind: problem === 'missing' ? 'missingRow' : 'damagedRow',
        values: { jobs: job.name, firing: firstId, key: '' },
        message: describeBlock(block, problem),
        since,
        page: `/jobs/${encodeURIComponent(job.name)}`,
      }
    }
    const others = this.rows.size - maxIncidents
    for (const failure of this.rows.values().take(maxIncidents)) {
      const { job, id, key, problem, since } = failure
      yield {
        id: `job:row:${id}`,
        kind: problem === 'missing' ? 'missingRow' : 'damagedRow',
        values: { jobs: job.name, firing: id, key: oneLine(key) },
        message:
          describeFailure(failure) +
          (others > 0 ? ` (${several(others, 'further firing')} affected)` : ''),
        since,
        page: `/jobs/${encodeURIComponent(job.name)}`,
      }
    }
  }

  #findSlowOperation(): Outage | undefined {
    const { now, steadyMs } = this.#host
    const elapsedMs = steadyMs - (this.#pending.values().next().value?.startedMs ?? steadyMs)
    if (elapsedMs < slowMs) return undefined
    return { problem: `no answer for more than ${slowMs / 1000} s`, since: now - elapsedMs }
  }
}

/** Whether the error concerns the row of one firing, and not the table or the journal. */
export function isRowError(error: unknown): boolean {
  return isSetteeError(error, 'SETTEE_JOB_BUSY') && error.details['row'] !== undefined
}

function describeOutage(problem: string): string {
  return `the table of waiting work cannot be used, so work that is stored there is delayed: ${problem}`
}

function describeFailure({ job, id, key, problem }: RowFailure): string {
  return (
    `a row of firing ${id} of "${job.name}"${key && ` with id "${oneLine(key)}"`} is ${problem}; ` +
    `it continues when the rows of settee_row with owner ${id} are put back from a backup, ` +
    `or give it up with "settee job cancel ${job.name} --firing ${id}"`
  )
}

function describeBlock({ job, kind, write, count, firstId }: Block, problem: RowProblem): string {
  const fact = `the row with ${several(count, 'firing')} of "${job.name}" from firing ${firstId} on is ${problem}`
  if (isEndedKind(kind)) return `${fact}, so their outcomes cannot be read`
  return (
    `${fact}; they continue when the rows of settee_row with owner ${write} are put back from a ` +
    `backup, or give them all up with "settee job cancel ${job.name} --firing ${firstId}"`
  )
}

/** For a request that can do without the rows of an ended firing, which may be gone. */
export function ignoreLostHistory(error: unknown): void {
  if (!isSetteeError(error, 'SETTEE_JOB_NOT_FOUND')) throw error
}
