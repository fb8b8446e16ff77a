/** The control plane's tables in the journal's database. */
import { journalError } from '@settee/journal/internal'
import { explainProblem, padToPowerOfTwo, timeLimitsMs } from '@settee/journal/internal/tables'
import type { Purpose, Query, TableAnswer, TableDatabase } from '@settee/journal/internal/tables'
import type { TableProblem, TableValue } from '@settee/journal/internal/tables'
import { findServerProblem, isLeaseHolder, type WriteFence } from '../../core/write-fence.ts'
import type { EngineAddress } from '../database/address.ts'
import { Databases, type JournalPlace } from '../database/databases.ts'
import { findProblem } from '../database/failure.ts'
import { fromBatches } from '../database/journal-reader.ts'
import type { DatabaseOwner } from '../database/owner.ts'
import { bufferOf } from './sql-engine.ts'

interface TableOptions {
  /** Without it, a write needs only a primary. */
  readonly readFence?: (() => WriteFence) | undefined
  readonly limitsMs?: typeof timeLimitsMs
  readonly onClosed?: () => void
}

interface Preparation {
  readonly done: Promise<void>
  readonly generation: number
  readonly untilMs: number
}

const subjects: Readonly<Record<Purpose, string>> = {
  read: 'waiting work',
  write: 'writes to the tables',
  search: 'searches',
  archive: 'the archive',
}
const tableProblems: readonly TableProblem[] = ['full', 'noTable', 'denied', 'damaged']

/** Partitions start at about the same time. A node that starts over later looks again. */
const preparationMs = 60_000
const preparations = new WeakMap<DatabaseOwner, Map<string, Preparation>>()

/** Returns tables with connections of their own, for a program that is not a node. */
export function openTableDatabase(
  url: string,
  readFence?: () => WriteFence,
  limitsMs = timeLimitsMs,
): TableDatabase {
  const place = new Databases().locate(url)
  return new SharedTables(place, { readFence, limitsMs, onClosed: () => place.owner.close() })
}

/** Connects at the first statement. */
export class SharedTables implements TableDatabase {
  readonly dialect: EngineAddress['kind']
  readonly cluster: string
  readonly shown: string
  readonly #owner: DatabaseOwner
  readonly #options: TableOptions

  constructor({ owner, name }: JournalPlace, options: TableOptions = {}) {
    this.dialect = owner.address.kind
    this.cluster = name
    this.shown = owner.address.shown
    this.#owner = owner
    this.#options = options
  }

  get pool(): object {
    return this.#owner
  }

  get isFailing(): boolean {
    return this.#owner.isMonitored && this.#owner.health.isFailing
  }

  isUnused(): boolean {
    return false
  }

  async use<Result>(
    purpose: Purpose,
    work: (query: Query) => Promise<Result>,
    isOptional = false,
  ): Promise<Result> {
    await this.#owner.load()
    const timeoutMs = (this.#options.limitsMs ?? timeLimitsMs)[purpose]
    const terms = { kind: purpose, timeoutMs, subject: isOptional ? undefined : subjects[purpose] }
    let loan = this.#owner.borrow(terms)
    await loan.ready
    let mayBeStale = loan.isReused
    let failure: Error | undefined
    // After a failure, a further statement might run outside of its transaction.
    const query: Query = async (text, values = []) => {
      if (failure !== undefined) throw failure
      const mayRepeat = mayBeStale && /^(SELECT|BEGIN)\b/.test(text)
      mayBeStale = false
      try {
        return await loan.query(text, values.map(toDriverValue))
      } catch (error) {
        if (!mayRepeat || findProblem(error) !== 'away')
          throw (failure = explainFailure(this.shown, error))
        loan = this.#owner.borrow(terms)
        return query(text, values)
      }
    }
    try {
      return await work(query)
    } catch (error) {
      if (loan.isUsable) await loan.query('ROLLBACK').catch(() => loan.abort())
      throw error
    } finally {
      loan.release()
    }
  }

  prepareOnce(key: string, prepare: () => Promise<void>): Promise<void> {
    const { clock, generation } = this.#owner
    const known = preparations.get(this.#owner) ?? new Map<string, Preparation>()
    preparations.set(this.#owner, known)
    const earlier = known.get(key)
    if (earlier?.generation === generation && clock.monotonic() < earlier.untilMs)
      return earlier.done
    const done = prepare()
    known.set(key, { done, generation, untilMs: clock.monotonic() + preparationMs })
    done.catch(() => known.get(key)?.done === done && known.delete(key))
    return done
  }

  checkLeader(query: Query): Promise<void> {
    return this.#checkLeases(query, [this], true)
  }

  async checkServer(query: Query, others: readonly TableDatabase[] = []): Promise<void> {
    const all = [...new Set([this, ...(others as readonly SharedTables[])])]
    const fenced = all.filter((one) => one.#options.readFence !== undefined)
    if (fenced.length > 0) await this.#checkLeases(query, fenced, false)
  }

  async close(): Promise<void> {
    this.#options.onClosed?.()
  }

  async #checkLeases(query: Query, all: readonly SharedTables[], mustLead: boolean): Promise<void> {
    const { dialect } = this.#owner
    const fences = all.map((one) => one.#options.readFence?.())
    const select = `SELECT ${dialect.isPrimary} AS is_primary, cluster, leader, epoch, loss,
      (${dialect.selectEnd('MAX', fromBatches)}) AS last FROM settee_lease WHERE cluster = ?`
    const padded = padToPowerOfTwo(all)
    const { rows } = await query(
      padded.map(() => select).join(' UNION ALL '),
      padded.flatMap(({ cluster }) => [cluster, cluster]),
    )
    for (const [i, { cluster }] of all.entries()) {
      const row = all.length === 1 ? rows[0] : rows.find((one) => one['cluster'] === cluster)
      this.#checkLease(row, fences[i], mustLead)
    }
  }

  #checkLease(
    row: TableAnswer['rows'][number] | undefined,
    fence: WriteFence | undefined,
    mustLead: boolean,
  ): void {
    if (!row?.['is_primary']) {
      const problem = row ? 'its server is not the primary' : 'its server has no such journal'
      throw explainProblem(this.shown, 'away', problem)
    }
    if (fence === undefined) return
    const lease = {
      leader: String(row['leader']),
      loss: String(row['loss']),
      epoch: Number(row['epoch']),
      last: Number(row['last']),
    }
    if (mustLead && !isLeaseHolder(fence, lease))
      throw journalError('SETTEE_JOURNAL_NOT_LEADER', 'this node does not lead; use the leader')
    const problem = findServerProblem(fence, lease)
    if (problem !== undefined) throw explainProblem(this.shown, 'away', problem)
  }
}

export function explainFailure(shown: string, cause: unknown): Error {
  const problem = findProblem(cause)
  return explainProblem(shown, tableProblems.find((one) => one === problem) ?? 'away', cause)
}

export function toDriverValue(value: TableValue): TableValue {
  return value instanceof Uint8Array ? bufferOf(value) : value
}
