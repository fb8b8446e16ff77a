/**
 * Derives the status of each state and edge from saga log entries. Passing only a prefix of the log
 * gives the status at an earlier time, which the replay uses.
 */
import { undoSuffix } from '@settee/durable/internal/text'
import type { EntryView, StateView } from '../src/api.ts'

// prettier-ignore
export type Status = 'running' | 'resting' | 'halted' | 'reached' | 'succeeded' | 'failed' | 'unknown' | 'skipped'

export interface Visit {
  readonly status: Status
  /** How often the state was visited, in iterations, branches and cycles. */
  readonly count: number
  /** The number of calls in all those visits. */
  readonly attemptCount: number
}

export interface Progress {
  /** By `flow + name`, with {@link undoSuffix} for its compensation. */
  readonly visits: ReadonlyMap<string, Visit>
  readonly taken: ReadonlySet<StateView['ways'][number]>
  /** The state of the last entry. */
  readonly last: string
}

/**
 * @param isOver whether the saga is abandoned or dead, so that nothing runs, whatever the log
 *   shows.
 */
export function progressOf(
  states: readonly StateView[],
  entries: readonly EntryView[],
  isOver = false,
): Progress {
  const byId = new Map(states.map((one) => [one.flow + one.name, one]))
  const isHalted = isOver || entries.some(({ kind }) => kind === 'turn.compensate')
  const isFinished = entries.some(({ kind }) => kind.startsWith('finish.'))
  const visits = new Map<string, Visit>()
  const taken = new Set<StateView['ways'][number]>()
  function markTaken({ flow, ways }: StateView, name: string): void {
    const way = ways.find(({ to, isCatch }) => (name === '' ? !isCatch : to === name))
    if (way === undefined || taken.has(way)) return
    const next = byId.get(flow + way.to)
    taken.add(way)
    // These states write no log entries.
    if (next === undefined || !['compensate', 'succeed', 'fail'].includes(next.type)) return
    visits.set(flow + way.to, { status: 'reached', count: 0, attemptCount: 0 })
    if (isFinished) markTaken(next, '')
  }
  const stateEntries = entries.filter(({ state, kind }) => byId.has(state) && kind !== 'again')
  // Group the entries by step and branch. If a cycle has visited a step several times, the last
  // visit determines its status.
  for (const branchEntries of Map.groupBy(stateEntries, ({ step }) =>
    step.replaceAll(/#\d+/g, ''),
  ).values()) {
    const { kind, step, state } = branchEntries.at(-1)!
    const id = step.endsWith(undoSuffix) ? state + undoSuffix : state
    const status = statusOf(kind, byId.get(state)!, isHalted, isOver || isFinished)
    const previousVisit = visits.get(id) ?? { status, count: 0, attemptCount: 0 }
    const calls = branchEntries.filter((one) => one.kind === 'begin')
    // Successful iterations of a loop must not hide an unsuccessful iteration.
    visits.set(id, {
      status:
        status === 'succeeded' && isWithin('loop', states, state) ? previousVisit.status : status,
      count: previousVisit.count + new Set(calls.map((one) => one.step)).size,
      attemptCount: previousVisit.attemptCount + calls.length,
    })
    for (const one of id === state ? branchEntries : [])
      if (one.kind.startsWith('end.') && (one.name !== '' || one.why === ''))
        markTaken(byId.get(state)!, one.name)
  }
  return { visits, taken, last: entries.at(-1)?.state ?? '' }
}

/** Whether the state `id` is nested in a state of this type, at any depth. */
export function isWithin(type: string, states: readonly StateView[], id: string): boolean {
  return states.some((one) => one.type === type && id.startsWith(`${one.flow}${one.name}[`))
}

function statusOf(kind: string, { type }: StateView, isHalted: boolean, isOver: boolean): Status {
  if (kind === 'begin') return isOver ? 'unknown' : 'running'
  if (kind !== 'enter') return kind.slice('end.'.length) as Status
  if (isHalted) return 'halted'
  return type === 'sleep' || type === 'wait' ? 'resting' : 'running'
}
