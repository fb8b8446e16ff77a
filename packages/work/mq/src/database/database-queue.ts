/** The store of a leader whose messages are in the journal's database. */
import type { AppContext, Incident } from '@settee/boot/internal'
import { tablesOf } from '@settee/boot/internal/tables'
import { parseSnapshotName, type RetainingJournal } from '@settee/journal/internal'
import type { Tables } from '@settee/journal/internal/tables'
import { systemClock } from '@settee/kit/internal'
import { mqError } from '../errors.ts'
import { stopping } from '../server/store.ts'
import { pageOf } from '../admin/queue-monitor.ts'
import type { Delay } from './attempts.ts'
import { blockSchema, BlockTable } from './block-table.ts'
import { databaseDir, DatabaseFiles, defaultFileLimits } from './database-files.ts'
import type { DatabaseFilesOptions } from './database-files.ts'
import { TableDamage } from './table-damage.ts'

/** The database takes real time, even if the queue has a manual clock. */
const clock = systemClock
/** After this delay of a write, sends are refused and no messages are leased, in ms. */
const stallMs = 5000
/** How long a stop waits for a database that does not answer, in ms. */
const maxStopMs = 3000

type Stream = Pick<DatabaseFilesOptions, 'machine' | 'propose'>

/** Creates the table if it is missing. Rejects with the errors of `Tables`. */
export async function openDatabaseQueue(ctx: AppContext, stream: Stream): Promise<DatabaseQueue> {
  const tables = tablesOf(ctx)!
  await tables.prepare(blockSchema)
  return new DatabaseQueue(ctx, tables, stream)
}

export class DatabaseQueue {
  readonly dir: string = databaseDir
  readonly files: DatabaseFiles
  readonly damage: TableDamage
  readonly #tables: Tables

  constructor(ctx: AppContext, tables: Tables, stream: Stream) {
    const { random, journal } = ctx
    this.#tables = tables
    this.files = new DatabaseFiles({
      ...defaultFileLimits,
      ...stream,
      clock,
      random,
      blocks: new BlockTable(tables),
      confirm: () =>
        new Promise((resolve, reject) => {
          journal.confirm!((error) => (error ? reject(error) : resolve()))
        }),
    })
    this.damage = new TableDamage(this.files, stream.machine, tables, clock)
  }

  /** Whether this node has lost the lead or is stopping, so that a failed write is no fault. */
  get hasEnded(): boolean {
    return this.files.attempts.endReason !== undefined
  }

  /** Why a new record would not become durable soon. */
  findStall(log: RetainingJournal): string | undefined {
    const { attempts } = this.files
    const background = this.#ifLong(attempts.find('background'))
    // A flush may wait for its segment, which is created in the background.
    const segment = background && log.pendingFlushMs! >= stallMs ? background : undefined
    const write = this.#ifLong(attempts.find('write')) ?? segment
    if (write === undefined) return undefined
    return `the queue waits for its database: ${write.reason || `${this.#tables.shown} has not confirmed a write`}`
  }

  incidents(): Omit<Incident, 'module'>[] {
    const failing = this.#ifLong(this.files.attempts.findFailing())
    if (failing === undefined || this.#tables.isFailing) return []
    const { reason: problem, sinceMs } = failing
    const message = `the queue cannot update its table, and will stop if this lasts: ${problem}`
    const since = Math.round(clock.now() - clock.monotonic() + sinceMs)
    const values = { problem }
    return [{ id: 'mq:tableFails', kind: 'tableFails', values, message, page: pageOf(), since }]
  }

  /**
   * Runs `openLog`, which then waits neither for a failing table nor beyond the node's stop.
   * @throws SETTEE_MQ_REFUSED if a new log cannot be created, and the errors of `openLog`.
   */
  async recover(openLog: () => Promise<void>, stopping: AbortSignal): Promise<void> {
    const { files } = this
    const isNew = (await files.list(this.dir)).every((one) => parseSnapshotName(one) === undefined)
    const check = (): void => {
      timer = clock.after(maxStopMs, check)
      const failing = this.#ifLong(files.attempts.findFailing())
      if (stopping.aborted) this.end()
      else if (isNew && failing !== undefined) {
        const message = `the queue cannot write its table ${this.dir}: ${failing.reason}`
        files.attempts.end(mqError('SETTEE_MQ_REFUSED', message))
      }
    }
    let timer = clock.after(maxStopMs, check)
    files.isRecovering = true
    try {
      await openLog()
    } catch (error) {
      throw this.damage.explain(error)
    } finally {
      files.isRecovering = false
      timer.cancel()
    }
  }

  /** Rejects all changes, also those in progress. */
  end(): void {
    this.damage.stop()
    this.files.attempts.end(stopping())
  }

  /** @param halt closes the queue's log. */
  async stop(halt: () => Promise<void>): Promise<void> {
    const timer = clock.after(maxStopMs, () => this.end())
    try {
      await halt()
    } finally {
      timer.cancel()
      this.end()
    }
  }

  #ifLong(delay: Delay | undefined): Delay | undefined {
    return delay && clock.monotonic() - delay.sinceMs >= stallMs ? delay : undefined
  }
}
