/** Serves the open histories of one version in pages, for `settee workflow check`. */
import {
  callPartition,
  defineService,
  findVersion,
  isOpen,
  peekLive,
  scanOpen,
} from '@settee/durable/internal/admin'
import type { Row } from '@settee/durable/internal/admin'
import { splitName, unreadable } from '@settee/durable/internal/server'
import type { Instances, Monitor } from '@settee/durable/internal/server'
import { messageOf } from '@settee/kit/internal'
import { partitionOfFiring, type Job } from '@settee/scheduler/internal/module'
import type { HistoryPart } from '../api.ts'

/** Where a page starts within a history. */
interface Position {
  readonly entryIndex: number
  readonly signalIndex: number
}

interface HistoryPage {
  readonly parts: HistoryPart[]
  readonly next: string | null
}

/** A page ends with the text that reaches this length, in characters. */
const maxPageLength = 2 ** 21
const maxPartCount = 200

export const historiesService = defineService(
  'histories',
  ({ monitor }, { job, after }: { job: string; after: string | undefined }) => {
    const found = monitor.scheduler.state.jobs.get(job)
    return found === undefined ? { parts: [], next: null } : readOwnPage(monitor, found, after)
  },
)

/**
 * Reads one partition after the other.
 * @param after `0.PARTITION` starts with a partition. Any other one begins with a run of its own.
 */
export async function readHistoryPage(
  instances: Instances,
  workflow: string,
  after = '0.0',
): Promise<HistoryPage> {
  const { job } = await findVersion(instances, workflow)
  const count = instances.monitor.scheduler.peers?.ownerCount ?? 1
  const [lastRun = 0, second = 0] = after.split('.').map(Number)
  const partition = lastRun === 0 ? second : partitionOfFiring(lastRun)
  if (partition >= count) return { parts: [], next: null }
  const request = { job: job.name, after: lastRun === 0 ? undefined : after }
  const { parts, next } = await callPartition(instances, partition, historiesService, request)
  return { parts, next: next ?? (partition + 1 < count ? `0.${partition + 1}` : null) }
}

/**
 * @param after `LAST.RUN` starts after the run, and `LAST.RUN.ENTRY.SIGNAL` continues within it.
 *   LAST is the newest run at the first page, so that the pages end although workflows keep starting.
 */
async function readOwnPage(
  monitor: Monitor,
  job: Job,
  after = `${monitor.scheduler.state.lastFiringId}.0`,
): Promise<HistoryPage> {
  const [lastRun = 0, run = 0, entryIndex, signalIndex = 0] = after.split('.').map(Number)
  const within = entryIndex === undefined ? undefined : { entryIndex, signalIndex }
  const budget = { length: maxPageLength }
  const parts: HistoryPart[] = []
  for await (const row of scanOpen(
    monitor.scheduler,
    [job],
    within ? run - 1 : run,
    maxPartCount,
  )) {
    if (row.id > lastRun) break
    const from = row.id === run ? within : undefined
    const part = await readPart(monitor, row, from, budget)
    if (part === undefined) continue
    parts.push(part)
    if (!part.isLast) {
      const entryCount = (from?.entryIndex ?? 0) + part.entries.length
      const signalCount = (from?.signalIndex ?? 0) + part.signals.length
      return { parts, next: `${lastRun}.${row.id}.${entryCount}.${signalCount}` }
    }
    if (budget.length <= 0 || parts.length === maxPartCount)
      return { parts, next: `${lastRun}.${row.id}` }
  }
  return { parts, next: null }
}

/** Returns undefined if the workflow has ended. */
async function readPart(
  monitor: Monitor,
  row: Row,
  from: Position | undefined,
  budget: { length: number },
): Promise<HistoryPart | undefined> {
  const part = { id: row.key, run: row.id, generation: 0, entries: [], signals: [], isLast: true }
  if (row.key === '') return { ...part, problem: unreadable }
  try {
    const firing = row.firing ?? (await peekLive(monitor, splitName(row.job).name, row.key))
    if (firing === undefined || !isOpen(firing)) return undefined
    const history = await monitor.scheduler.durables.readHistory(firing)
    const { entryIndex = 0, signalIndex = 0 } = from ?? {}
    if (from === undefined) budget.length -= history.payload.length
    const entries = take(history.entries, entryIndex, budget, (text) => text)
    const signals = take(history.signals, signalIndex, budget, ({ text }) => text)
    return {
      ...part,
      generation: firing.history!.generation ?? 0,
      ...(from === undefined && { payload: history.payload }),
      entries,
      signals,
      isLast:
        entryIndex + entries.length >= history.entries.length &&
        signalIndex + signals.length >= history.signals.length,
    }
  } catch (error) {
    return { ...part, problem: messageOf(error) }
  }
}

function take<Item>(
  items: readonly Item[],
  start: number,
  budget: { length: number },
  textOf: (item: Item) => string,
): Item[] {
  let end = start
  while (end < items.length && budget.length > 0) budget.length -= textOf(items[end++]!).length + 1
  return items.slice(start, end)
}
