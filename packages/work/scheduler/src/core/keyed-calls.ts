/** Applies the enqueues that have a key. */
import { readLimitKey } from './permits/limit-key.ts'
import { callName, idOfCall } from './call-ids.ts'
import type { Content } from './commands.ts'
import { addCall, replaceContent } from './firings.ts'
import { KeyTable, type Holder } from './key-table.ts'
import { mayCreate } from './partitions/ownership.ts'
import type { Job, State } from './state.ts'

/** From now on, the job's firings all go to one partition. */
export function useKeys(state: State, { job: name }: Content<'useKeys'>): number {
  const job = state.jobOf(name)
  job.keys ??= new KeyTable()
  state.notify('onJob', job)
  return 1
}

/** Returns the holder that an enqueue would join. One of another mode may not do what it promises. */
export function findHolder(
  { keys }: Job,
  { key, mode }: Content<'callKeyed'>['keying'],
): Holder | undefined {
  const holder = keys?.byKey.get(key)
  if (holder?.phase === 'started' && holder.mode !== 'unfinished') return undefined
  return mode === 'unfinished' || mode === holder?.mode ? holder : undefined
}

/**
 * Returns the number of the firing that has this enqueue id, and its negative if the enqueue has
 * joined it now. Returns 0 if the id belongs to another partition, or the holder must be woken first.
 */
export function callKeyed(state: State, content: Content<'callKeyed'>): number {
  const { key: id, keying, at } = content
  const known = idOfCall(state, content.job, id)
  if (known !== undefined) return known
  if (!mayCreate(state, content.job, id)) return 0
  const job = state.jobOf(content.job)
  const name = callName(job.name, id)
  const holder = findHolder(job, keying)
  if (holder === undefined || changesLimitKey(state, holder, content)) {
    const { key, mode, maxDelayMs } = keying
    const [firing, latestAt] = [state.lastFiringId + 1, Math.max(state.at + maxDelayMs, at)]
    job.keys ??= new KeyTable()
    job.keys.add({ key, mode, firing, id, latestAt, revision: 0, phase: 'waiting' })
    return addCall(state, name, content)
  }
  if (keying.mode === 'debounce') {
    const firing = state.firings.get(holder.firing)
    if (firing === undefined) return 0
    holder.revision++
    replaceContent(state, firing, content)
    // A firing that is due keeps its place in the queue.
    if (firing.phase === 'deferred') {
      firing.scheduledAt = Math.min(at, holder.latestAt)
      state.notifyFiring(firing)
    }
  }
  state.recentCalls.set(name, holder.firing)
  return -holder.firing
}

/** The firing may already wait for a permit of its limit key, so it cannot take another one. */
function changesLimitKey(state: State, holder: Holder, call: Content<'callKeyed'>): boolean {
  const firing = call.keying.mode === 'debounce' ? state.firings.get(holder.firing) : undefined
  return firing !== undefined && readLimitKey(firing.trace) !== readLimitKey(call.trace)
}
