/**
 * The keys of unique and debounced firings. A key has at most one holder, and an enqueue with a held
 * key joins that firing instead of creating one. A holder may be evicted, unless it is being changed.
 */
import { list, oneOf, struct, text, uint, type ValueOf } from '@settee/kit/internal/fields'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import { keyModes } from '../protocol/keys.ts'
import { holderPhases, KeyTable, type Holder } from './key-table.ts'
import type { Firing, Job, State } from './state.ts'

export function holderOf({ job, id }: Pick<Firing, 'job' | 'id'>): Holder | undefined {
  return job.keys?.byFiring.get(id)
}

/** Call this when a firing ends, dies or is cancelled. It need not be in memory. */
export function releaseKey(state: State, job: Job, firing: number): void {
  const holder = job.keys?.byFiring.get(firing)
  if (holder === undefined) return
  job.keys!.byFiring.delete(firing)
  if (holder.phase === 'superseded') return
  job.keys!.byKey.delete(holder.key)
  const schedule = findSchedule(state, holder)
  if (schedule === undefined) return
  schedule.hasUnfinishedFiring = false
  if (schedule.timing.fixedDelayMs > 0) schedule.cursor = Math.max(schedule.cursor, state.at)
  state.notify('onCursor', schedule)
}

/** The firing that a schedule has enqueued holds the name of that schedule as its key. */
function findSchedule({ jobs }: State, { key, mode }: Holder): Job | undefined {
  const job = mode === 'unfinished' ? jobs.get(key) : undefined
  return job?.policy.schedule === undefined ? undefined : job
}

/** @format */
// prettier-ignore
const holderField = struct<Holder>({
  key: text, mode: oneOf(keyModes), firing: uint, id: text, latestAt: uint, revision: uint,
  phase: oneOf(holderPhases),
})
const tables = list(struct({ job: text, holders: list(holderField) }))

export const keySection = {
  isUsed: ({ jobs }: State): boolean => jobs.values().some(({ keys }) => keys !== undefined),
  write(writer: ByteWriter, { jobs }: State): void {
    const stored: ValueOf<typeof tables>[number][] = []
    for (const { name, keys } of jobs.values())
      if (keys !== undefined) stored.push({ job: name, holders: [...keys.byFiring.values()] })
    tables.write(writer, stored)
  },
  read(reader: ByteReader, state: State): void {
    for (const { job, holders } of tables.read(reader)) {
      const keys = (state.jobs.get(job)!.keys = new KeyTable())
      for (const holder of holders) {
        keys.add(holder)
        const schedule = findSchedule(state, holder)
        if (schedule !== undefined) schedule.hasUnfinishedFiring = true
      }
    }
  },
}
