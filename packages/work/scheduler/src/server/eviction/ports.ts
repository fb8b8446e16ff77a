/** What the components of eviction share. */
import type { RowKey, RowStore } from '@settee/journal/internal/tables'
import type { Clock } from '@settee/kit/internal'
import type { RowRef } from '../../core/eviction/stub-page.ts'
import type { Job } from '../../core/state.ts'
import type { SchedulerCore } from '../scheduler-core.ts'

/** A firing in any form. */
export interface Owner {
  readonly job: Job
  readonly id: number
}

/** Simulations and tests shrink these values. */
export interface EvictionTuning {
  /** A firing is woken this long before it is due. It must exceed the scheduler's sweep interval. */
  readonly leadMs: number
  /** A firing that is due sooner than this is not evicted, even under memory pressure. */
  readonly minWaitMs: number
  /** The idle time after which a firing is evicted under memory pressure. */
  readonly minIdleMs: number
  /** The newest part of a history stays in the head row up to this many characters. */
  readonly inlineLength: number
  /** The length in characters up to which parts are merged. */
  readonly partLength: number
  /** How many firings of one job may have come back from the table and not have started yet. */
  readonly maxWokenCount: number
  /** The pause between two complete searches for rows that nothing refers to. */
  readonly scanPauseMs: number
}

export const defaultTuning: EvictionTuning = {
  leadMs: 1000,
  minWaitMs: 5000,
  minIdleMs: 500,
  inlineLength: 8192,
  partLength: 2 ** 20,
  maxWokenCount: 2000,
  scanPauseMs: 6 * 3_600_000,
}

export interface EvictionHost extends Pick<
  SchedulerCore,
  'state' | 'roster' | 'dispatcher' | 'writer' | 'limits' | 'log' | 'random' | 'now' | 'steadyMs'
> {
  readonly clock: Clock
  readonly hasFormatVersion: (version: number) => boolean
}

export interface EvictionPorts {
  readonly host: EvictionHost
  readonly store: RowStore
  readonly tuning: EvictionTuning
  /** False before this process leads, and after it has stopped. */
  readonly isRunning: () => boolean
}

/** What the keys of a firing's rows have in common. */
export interface RowOwner {
  readonly job: Pick<Job, 'id'>
  readonly id: number
}

export function rowKeyOf({ job, id }: RowOwner, { write }: Pick<RowRef, 'write'>): RowKey {
  return { owner: id, part: job.id, writeId: write }
}
