/** Builds the summary of a Dapr workflow, from which lists and status queries are answered. */
import type { OpenOperation, Operation } from '@settee/workflow/internal/external'
import type { Instance } from './instance.ts'
import { writeValueText, type DaprSummary } from './stored.ts'

const maxOpenCount = 10
/** With its escapes. A longer custom status is read from the history. */
const maxStatusLength = 2000

export function summarize(instance: Instance, isStalled: boolean): DaprSummary {
  const { history, customStatus, updatedAt, startedAt } = instance
  const open = history.close ? [] : history.open.values().take(maxOpenCount).map(describe).toArray()
  const isLong =
    JSON.stringify(customStatus?.slice(0, maxStatusLength) ?? '').length > maxStatusLength
  const stall = isStalled ? 'STALLED' : undefined
  return {
    status: history.finish?.status ?? 'running',
    stepCount: history.stepCount,
    open,
    awaitedEvents: [...new Set(open.flatMap(({ events = [] }) => events))],
    seen: instance.signals.length,
    customStatus: isLong ? undefined : writeValueText(customStatus),
    isCancelled: history.cancellation && true,
    hasReturned: history.close?.how === 'returned' || undefined,
    refusal: history.newestRefusal,
    dapr: {
      updatedAt,
      startedAt,
      state: instance.isSuspended ? 'SUSPENDED' : stall,
      hasLongStatus: isLong || undefined,
    },
  }
}

function describe({ begin: { key, kind, at, until, events, target } }: Operation): OpenOperation {
  return { key, kind, since: at, until, events, target }
}
