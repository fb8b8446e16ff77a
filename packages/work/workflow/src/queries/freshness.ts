/** Decides whether the stored history of a workflow shows the effect of its start and its signals. */
import { isOpen, isRunning } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import { readRunFacts, type Firing } from '@settee/scheduler/internal/module'
import { readSummary } from '../admin/outcome.ts'
import { recordingsOf } from '../admin/recording.ts'

/** The scheduler writes the entry `run` itself, before any worker has the workflow. */
export function hasBegun({ history }: Firing): boolean {
  return history!.entries.length > (readRunFacts(history!.entries) === undefined ? 0 : 1)
}

/**
 * Whether a worker is about to store more for the start, or for one of the first `signalCount`
 * signals. It is false if only time or an operator can make the workflow go on.
 */
export async function isBehind(
  instances: Instances,
  firing: Firing,
  signalCount: number,
): Promise<boolean> {
  if (!isOpen(firing) || firing.phase === 'dead' || firing.phase === 'deferred') return false
  const { seen } = firing.history!
  if (!isRunning(firing)) return !firing.job.isPaused && (!hasBegun(firing) || seen < signalCount)
  if (!hasBegun(firing)) return true
  return signalCount > 0 && hasPendingSignal(instances, firing, signalCount)
}

async function hasPendingSignal(
  instances: Instances,
  firing: Firing,
  signalCount: number,
): Promise<boolean> {
  const { history, signals } = await recordingsOf(instances).read(firing)
  const { entries, summary, seen } = firing.history!
  // The summary must belong to the entries that were read.
  if (history.entryCount < entries.length) return true
  // While a step runs, a worker stores nothing for an event that the function does not wait for.
  const hasStep =
    history.isCompensating || history.open.values().some(({ begin }) => begin.kind === 'step')
  if (!hasStep && seen < signalCount) return true
  const awaitedEvents = readSummary(summary)?.awaitedEvents ?? []
  for (let index = history.firstUnprocessed; index < signalCount; index++) {
    const { event, order } = signals[index]!
    if (history.processed.has(index)) continue
    if (event === undefined ? order !== undefined : awaitedEvents.includes(event)) return true
  }
  return false
}
