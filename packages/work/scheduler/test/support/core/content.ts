/** Compares states without the snapshot codec, which would hide any field that it omits. */
import { withoutRows } from '../../../src/core/eviction/stored-rows.ts'
import type { PartitionState } from '../../../src/core/partitions/state.ts'
import type { ReportGroup } from '../../../src/core/reports.ts'
import type { Firing, Job, ShardRun, State } from '../../../src/core/state.ts'

/** Returns everything that a journal replay must restore, as text. */
export function contentOf(state: State): string {
  const {
    jobs,
    calendars,
    firings,
    ended,
    leases,
    recentCalls,
    stubs,
    blocks,
    listeners: _,
    histories,
    partition,
    reports,
    claims,
    ...counters
  } = state
  return JSON.stringify([
    counters,
    Array.from(reports.families.keys(), (family) => [family, reports.list(family).map(groupOf)]),
    partition && partitionOf(partition),
    histories && [
      histories,
      [...histories.staged],
      Array.from(histories.largeResults, ({ id }) => id),
    ],
    [...calendars],
    ...claims.values(),
    Array.from(jobs.values(), jobOf),
    Array.from(firings.values(), firingOf),
    Array.from(ended, ([name, entries]) => [name, entries.map(firingOf)]),
    [leases.open, leases.dead, leases.leased].map((runs) =>
      Array.from(runs.values(), ({ offset }) => offset).sort((one, other) => one - other),
    ),
    Array.from(state.durables, ([name, { id }]) => `${name} ${id}`).sort(),
    Array.from(state.blocked, ({ id }) => String(id)).sort(),
    leases.lastToken,
    Array.from(stubs.tables.values(), ({ job, size, cancelledUpTo, pages }) => [
      [job.id, size, cancelledUpTo],
      Buffer.concat(pages.map(({ bytes }) => bytes)).toString('hex'),
    ]),
    [blocks.room, blocks.openCount, blocks.deadCount, blocks.endedBytes, blocks.outcomeBytes],
    Array.from(blocks.byWrite.values(), (one) => ({ ...one, job: one.job.id })),
    Array.from(blocks.ended, ({ write }) => write),
    Array.from(blocks.outcomes.values(), firingOf),
    [stubs.size, ...stubs.signalIds],
    Array.from(stubs.inboxes, ([id, { job, deliveries }]) => [id, job.id, deliveries]),
    Buffer.concat(recentCalls.save()).toString('hex'),
  ])
}

function groupOf(group: ReportGroup): unknown {
  return [JSON.stringify(group, Object.keys(group).sort()), ...group.firings]
}

function partitionOf(partition: PartitionState): unknown {
  const { outbox, queues, inboxes, receiptCounts, ...rest } = partition
  return [
    rest,
    [...outbox],
    Array.from(queues, ([name, queue]) =>
      [name, ...queue.values().map((one) => one.sequence)].join(),
    ).sort(),
    Array.from(inboxes, ([from, one]) => [
      from,
      one.settledUpTo,
      ...one.unsettled,
      ...one.receipts,
    ]),
    Array.from(receiptCounts, (entry) => entry.join()).sort(),
  ]
}

function jobOf({ backlog, dueAt: _dueAt, plan: _plan, checkedPool: _pool, ...job }: Job): unknown {
  if (backlog === undefined) return job
  const { firings, queued: _, live: _live, byKey: _byKey, ...counts } = backlog
  return [job, counts, Array.from(firings, ({ id }) => id)]
}

function firingOf(firing: Firing): unknown {
  return { ...withoutRows(firing), job: firing.job.id, runs: firing.runs.map(runOf) }
}

/** No journal record marks the end of a retry pause. */
function runOf(run: ShardRun): unknown {
  return { ...run, firing: run.firing.id, phase: run.phase === 'waiting' ? 'ready' : run.phase }
}
