/** Finds and explains damage in the table of blocks. */
import path from 'node:path'
import type { Incident } from '@settee/boot/internal'
import { journalError, type JournalFiles } from '@settee/journal/internal'
import type { Scrubber } from '@settee/journal/internal/damage'
import { hasProblem, type Tables } from '@settee/journal/internal/tables'
import { isSetteeError, type Clock, type Timer } from '@settee/kit/internal'
import { pageOf } from '../admin/queue-monitor.ts'
import { BlockTable } from './block-table.ts'
import { blockBytes } from './blocks.ts'
import { databaseDir, type DatabaseFiles } from './database-files.ts'
import { isLogFile } from './file-copy.ts'
import type { FileMachine } from './file-machine.ts'
import { FileReader } from './file-reader.ts'

const firstCountMs = 10_000
const countPeriodMs = 60_000

export class TableDamage {
  /** Reads past the cache, which would hide damage until the next start. */
  readonly files: JournalFiles
  readonly #tables: Tables
  readonly #machine: FileMachine
  readonly #clock: Clock
  /** How many rows each file lacked when it was last checked. */
  readonly #missingCounts = new WeakMap<object, number>()
  #timer: Timer | undefined
  /** Defined while the table does not exist. */
  #missingSince: number | undefined

  constructor(files: DatabaseFiles, machine: FileMachine, tables: Tables, clock: Clock) {
    const reader = new FileReader(new BlockTable(tables))
    this.#tables = tables
    this.#machine = machine
    this.#clock = clock
    this.files = {
      async open(file) {
        const handle = await files.open(file, reader)
        // Closing only lets retention delete the rows, which a slow check must not delay.
        await handle.close()
        return handle
      },
      create: (file) => files.create(file),
      list: (dir) => files.list(dir),
      rename: (from, to) => files.rename(from, to),
      remove: (file) => files.remove(file),
      makeDir: () => files.makeDir(),
      lockDir: () => files.lockDir(),
      syncDir: () => files.syncDir(),
    }
  }

  /**
   * Counts the rows from time to time. The scrubber may need days for a pass, and only a running
   * queue can save the state that deleted rows had.
   */
  start(scrubber: Scrubber, delayMs: number = firstCountMs): void {
    const count = async (): Promise<void> => {
      await this.#checkCounts(scrubber).catch((error: unknown) => {
        // The owner of the database reports all other failures.
        if (hasProblem(error, 'noTable')) this.#missingSince ??= this.#clock.now()
      })
      if (this.#timer !== undefined) this.start(scrubber, countPeriodMs)
    }
    this.#timer = this.#clock.after(delayMs, () => void count())
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  incidents(): Omit<Incident, 'module'>[] {
    const since = this.#missingSince
    if (since === undefined) return []
    const message = `the table ${databaseDir} with the queue's messages is missing; put it back, and until then restart no node`
    return [
      { id: 'mq:tableMissing', kind: 'tableMissing', values: {}, message, page: pageOf(), since },
    ]
  }

  /** Replaces the remedy in the error of a start, which is meant for a folder. */
  explain(error: unknown): unknown {
    if (!isSetteeError(error, 'SETTEE_JOURNAL_CORRUPT')) return error
    const { details } = error
    return journalError(
      'SETTEE_JOURNAL_CORRUPT',
      `the queue cannot start, because rows of ${(details['file'] as string | undefined) ?? databaseDir} in ` +
        `${this.#tables.shown} are missing or altered; put them back, or stop all nodes and run ` +
        '`settee repair --journal URL --dry-run`, which lists what a repair would lose',
      { details },
    )
  }

  async #checkCounts(scrubber: Scrubber): Promise<void> {
    const files = [...this.#machine.files.values()].filter(({ name }) => isLogFile(name))
    const expectedCounts = files.map(({ storedBytes }) => Math.ceil(storedBytes / blockBytes))
    const { rows } = await this.#tables.query(
      'search',
      'SELECT file_id, COUNT(*) AS row_count FROM settee_mq_block WHERE cluster = ? GROUP BY file_id',
      [this.#tables.cluster],
    )
    this.#missingSince = undefined
    const counts = new Map(rows.map((row) => [Number(row['file_id']), Number(row['row_count'])]))
    for (const [i, file] of files.entries()) {
      const missingCount = Math.max(expectedCounts[i]! - (counts.get(file.id) ?? 0), 0)
      if (this.#timer === undefined) return
      if (missingCount === (this.#missingCounts.get(file) ?? 0)) continue
      await scrubber.check(path.join(databaseDir, file.name))
      this.#missingCounts.set(file, missingCount)
    }
  }
}
