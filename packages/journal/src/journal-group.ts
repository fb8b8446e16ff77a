/**
 * The journals of several state machines over one physical log: a stream for each. A stream has
 * indexes and snapshots of its own, but one flush carries the records of all, and one backup or one
 * engine beneath holds everything.
 *
 *   tx  ── journal('tx') ──┐
 *   job ── journal('job') ─┼─▶ one log, one flush ─▶ each owner hears of its own records
 *   mq  ── journal('mq') ──┘
 *
 * `createFileJournalGroup` keeps it on the disk, `createMemoryJournalGroup` serves tests.
 */
import type { Meter, Service } from '@settee/kit'
import type { JournalCut } from './cut.ts'
import { badOption } from './errors.ts'
import type { Journal, Leader } from './journal.ts'

export interface JournalGroup extends Service {
  /**
   * The stream with this name, always the same one; a replica runs on it unchanged. It opens after
   * the group has started.
   * @throws SETTEE_JOURNAL_BAD_OPTION unless the name is lower-case letters, digits and hyphens.
   */
  journal(stream: string): Journal
  /** Undefined before the start and after the stop, too. */
  readonly leader: Leader | undefined
  /**
   * Streams that have state and that nobody has opened. It stays as it is, and the log keeps all
   * their records and so grows: refuse a start when its modules leave streams behind.
   */
  readonly unclaimed: readonly string[]
  /**
   * What is durable in all streams at one instant, read into memory while work goes on. Rejects when a
   * snapshot has replaced what it was reading: try again.
   */
  cut(): Promise<JournalCut>
  /** From now on measures time and size of its flushes; absent where nothing is flushed. */
  measure?(meter: Meter): void
}

/** Where there is nobody else to lead. */
export const soleLeader: Leader = { epoch: 1, address: '' }

/** @throws SETTEE_JOURNAL_BAD_OPTION. */
export function checkStreamName(name: string): void {
  if (/^[a-z][a-z0-9-]{0,63}$/.test(name)) return
  throw badOption(
    `a stream cannot be called ${JSON.stringify(name)}; ` +
      'take up to 64 lower-case letters, digits and hyphens, a letter first',
  )
}
