/** Finds out which run of its id a firing belongs to. */
import {
  findLatestRun,
  readRunFacts,
  callName,
  type Firing,
} from '@settee/scheduler/internal/module'
import type { Monitor } from '../server/monitor.ts'
import { isArchived } from './lookup.ts'

/** Returns undefined if only the firing's record in the archive can tell. */
export function runNumberOf({ scheduler: { state } }: Monitor, firing: Firing): number | undefined {
  const { id, job, key, history } = firing
  const { entries, isTrimmed } = history!
  const isLatest = state.durables.get(callName(job.name, key))?.id === id
  const known =
    readRunFacts(entries)?.number ?? (isLatest ? findLatestRun(state, job.name, key) : undefined)
  const lacksHistory = (isTrimmed === true && !isArchived(firing)) || entries[0] === ''
  return known ?? (lacksHistory ? undefined : 1)
}
