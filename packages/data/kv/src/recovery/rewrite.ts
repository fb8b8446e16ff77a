/** What a recovery and a restore share: they write the ranges of a new history into one folder. */
import { several, systemClock, type Clock } from '@settee/kit/internal'
import { parseClusterId, type RewritableFolder } from '@settee/raft/internal'
import type { KvMachine } from '../core/machine.ts'
import {
  findLowestHistory,
  historyEpochMs,
  maxHistory,
  numbersPerMs,
  startHistory,
} from '../core/new-history.ts'
import { Sessions } from '../core/sessions.ts'
import { captureSnapshot } from '../core/snapshot.ts'
import { badRequest } from '../errors.ts'
import { groupOf } from '../protocol/messages.ts'

export interface HistoryOptions {
  /** The number of the new history. Default: from `clock`. */
  readonly history?: number | undefined
  readonly clock?: Clock | undefined
  readonly onProgress?: ((message: string) => void) | undefined
}

export interface RangeSummary {
  readonly range: number
  readonly revision: number
  readonly keyCount: number
  readonly lockCount: number
}

/** The data from which a history starts. It holds one range in memory at a time. */
export interface Source {
  readonly clusterId: string
  /** Yields the ranges in order, and throws if one of them cannot be trusted. */
  readRanges(): AsyncIterable<KvMachine>
}

export interface SourceSummary {
  readonly storeId: string
  readonly history: number
  readonly ranges: readonly RangeSummary[]
}

export interface NewHistory extends SourceSummary {
  readonly clusterId: string
}

export function summarizeRange(range: number, { store }: KvMachine): RangeSummary {
  return {
    range,
    revision: store.revision,
    keyCount: store.items.size,
    lockCount: store.locks.size,
  }
}

export function describeRange({ range, revision, keyCount, lockCount }: RangeSummary): string {
  const contents = `${several(keyCount, 'key')} and ${several(lockCount, 'held lock')}`
  return `range ${range} with ${contents} at revision ${revision}`
}

/** Reads all of the source and changes nothing. */
export async function checkSource(
  source: Source,
  { onProgress }: HistoryOptions,
): Promise<SourceSummary & { readonly lowestHistory: number }> {
  const { origin: storeId, history } = parseClusterId(source.clusterId)
  const ranges: RangeSummary[] = []
  let lowestHistory = history + 1
  for await (const machine of source.readRanges()) {
    ranges.push(summarizeRange(ranges.length, machine))
    // An interrupted attempt has written this range, and nothing has been issued since.
    const written = machine.store.floor / numbersPerMs
    const lowest = written > history ? written : findLowestHistory(machine.store)
    lowestHistory = Math.max(lowestHistory, lowest)
    onProgress?.(`read ${describeRange(ranges.at(-1)!)}`)
  }
  return { storeId, history, ranges, lowestHistory }
}

/** No node starts with the folder from the first change until the last, so this can be repeated. */
export async function writeHistory(
  folder: RewritableFolder,
  state: 'recovering' | 'restoring',
  source: Source,
  options: HistoryOptions,
): Promise<NewHistory> {
  const { storeId, lowestHistory, ranges: found } = await checkSource(source, options)
  const history = chooseHistory(lowestHistory, options)
  await folder.begin(state, source.clusterId)
  const ranges: RangeSummary[] = []
  for await (const machine of source.readRanges()) {
    const range = ranges.length
    machine.store = startHistory(machine.store, history)
    // Without its session, a client reports a pending write as unknown and does not repeat it.
    const content = {
      config: machine.commands?.config,
      store: machine.store,
      sessions: new Sessions(),
    }
    await folder.save(groupOf(range), captureSnapshot(content))
    ranges.push(summarizeRange(range, machine))
    options.onProgress?.(`wrote ${describeRange(ranges.at(-1)!)} (${range + 1} of ${found.length})`)
  }
  return { clusterId: await folder.finish({ origin: storeId, history }), storeId, history, ranges }
}

function chooseHistory(lowest: number, { history, clock = systemClock }: HistoryOptions): number {
  const chosen = history ?? Math.floor(clock.now()) - historyEpochMs
  if (Number.isInteger(chosen) && chosen >= lowest && chosen <= maxHistory) return chosen
  if (history !== undefined) {
    throw badRequest(
      `the new history's number must be from ${lowest} to ${maxHistory}, not ${history}`,
    )
  }
  const [now, earliest] = [chosen, lowest].map((ms) => new Date(historyEpochMs + ms).toISOString())
  throw badRequest(
    `this machine's clock shows ${now}, but the new history's number needs a time from ${earliest} ` +
      'to the year 2087. Nothing was changed. Correct the clock, or give the command a --history ' +
      `of at least ${lowest} that is well above that of every earlier recovery and restore`,
  )
}
