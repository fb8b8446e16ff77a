/** The search: joins the events that the modules and the change log have for a key. */
import { messageOf } from '@settee/kit/internal'
import {
  formatAction,
  timelinePageLength,
  type Change,
  type Incident,
  type TimelineEntry,
  type TimelineEvent,
} from './api.ts'
import { readDurably } from './durable-reads.ts'
import type { AppContext, RunningModule } from './module.ts'
import { listSearchKeys } from './search-keys.ts'

type ModuleEvent = TimelineEvent & { readonly module: string }

/** The kinds of events that describe the search instead of a match. */
const noticeKinds = new Set(['untold', 'unseen', 'archiveIncomplete', 'moreMatches'])

/** Whether a search for `key` finds this name. Names are found by any part, in any case. */
export function hasPart(name: string, key: string): boolean {
  return name.toLowerCase().includes(key.toLowerCase())
}

/** The event with which a module says that it has stopped at a limit. */
export function describeMoreMatches(subject: string, page: string, at: number): TimelineEvent {
  const message = 'more may match than are shown here; filter its list to see all'
  return { at, kind: 'moreMatches', message, subject, why: '', values: {}, page }
}

/** @param skip the number of the newest entries to leave out. */
export async function findTimeline(
  ctx: AppContext,
  text: string,
  skip: number,
  incidents: () => readonly Incident[],
): Promise<readonly TimelineEntry[]> {
  const keys = listSearchKeys(text)
  let events: readonly ModuleEvent[] = []
  for (const [key, isLoose] of [
    ...keys.map((one) => [one, false] as const),
    ...Array.from(new Set([text, keys.at(-1)!]), (one) => [one, true] as const),
  ]) {
    events = await findEvents(ctx, key, isLoose)
    if (events.some(({ kind }) => !noticeKinds.has(kind))) break
  }
  const entries = mergeRepeats(events.toSorted((one, other) => one.at - other.at))
  // An incident is attached to the last entry that links to the same page.
  const blockedEntries = new Set(
    incidents().map(({ page }) => entries.findLast((entry) => entry.page === page)),
  )
  return entries
    .slice(0, Math.max(entries.length - skip, 0))
    .slice(-timelinePageLength)
    .map((entry) => ({ ...entry, needsOperator: blockedEntries.has(entry) }))
}

async function findEvents(ctx: AppContext, key: string, isLoose: boolean): Promise<ModuleEvent[]> {
  const events = await Promise.all(
    ctx.modules.map(async (running) =>
      (await readTimeline(ctx, running, key, isLoose)).map((entry) => ({
        module: running.module.name,
        ...entry,
      })),
    ),
  )
  const changes = ctx.changes
    .list(Infinity)
    .filter(({ request }) => Object.values(request).includes(key))
  return [...events.flat(), ...changes.map(describeChange)]
}

/** A change that has not succeeded must not read as if it had. */
function describeChange(change: Change): ModuleEvent {
  const { at, module, method, request, by, why, outcome } = change
  const event = { at, module, subject: by, why, page: '/changes' }
  if (outcome !== 'done') {
    const action = formatAction({ module, method, request: {} })
    const message = `tried ${action}: ${outcome}`
    return {
      ...event,
      kind: 'change.attempt',
      message,
      values: { action, changes: outcome },
    }
  }
  const values = Object.entries(request).map(([name, value]) => [name, String(value)] as const)
  return {
    ...event,
    kind: `change.${method}`,
    message: change.message,
    values: Object.fromEntries(values),
  }
}

/**
 * Reads the timeline of one module. A failure becomes an entry of its own, so that the events of
 * the other modules are still shown, and this module does not appear to have no events.
 */
async function readTimeline(
  { clock }: AppContext,
  running: RunningModule,
  key: string,
  isLoose: boolean,
): Promise<readonly TimelineEvent[]> {
  const {
    module: { name },
    instance,
    leaderProxy,
  } = running
  try {
    if (leaderProxy && instance.timeline) throw new Error('it is starting on a new leader')
    if (instance.timeline === undefined) return []
    return (await readDurably(running, clock, () => instance.timeline!(key, isLoose))) ?? []
  } catch (error) {
    const message = `the events of module "${name}" could not be read`
    const why = messageOf(error)
    return [{ at: clock.now(), kind: 'untold', message, subject: name, why, values: {}, page: '/' }]
  }
}

type MergedEntry = Omit<TimelineEntry, 'needsOperator'>

/** Merges consecutive equal events, such as retries, so that they do not hide the others. */
function mergeRepeats(timelineEvents: readonly ModuleEvent[]): readonly MergedEntry[] {
  const entries: MergedEntry[] = []
  for (const event of timelineEvents) {
    const last = entries.at(-1)
    const isRepeated =
      last !== undefined &&
      (['module', 'message', 'subject', 'why'] as const).every((name) => last[name] === event[name])
    if (isRepeated) entries.splice(-1, 1, { ...last, count: last.count + 1, lastAt: event.at })
    else entries.push({ ...event, count: 1, lastAt: event.at })
  }
  return entries
}
