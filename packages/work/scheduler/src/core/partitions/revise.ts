/** Decides the next layout. It runs on the leader of partition 0. */
import { hash53 } from '@settee/kit/internal'
import { familyOf } from '../../protocol/job-name.ts'
import type { Job } from '../state.ts'
import { countOwners, growTable, indexOf, type Family, type Layout, type Turn } from './layout.ts'
import { isSpreadable, unitOf } from './ownership.ts'

/** What a partition has of the jobs that take turns under one name. */
export interface UnitReport {
  readonly unit: string
  readonly runningCount: number
  /** When its oldest firing that could start was due; 0 if there is none. */
  readonly waitingSince: number
}

/** No run that the partition has started under an earlier layout is missing from `units`. */
export interface PartitionReport {
  readonly journalId: string
  readonly version: number
  readonly lastToken: number
  readonly units: readonly UnitReport[]
  /** Its own layout, if it has not taken the one that was sent. */
  readonly keptLayout?: Layout | undefined
}

export interface RevisionInput {
  readonly layout: Layout
  /** The number of partitions that the operator wants. It never falls. */
  readonly count: number
  /** The jobs that are declared in code, and those of the layout's families. */
  readonly jobs: readonly Job[]
  readonly findJob: (name: string) => Job | undefined
  /** The newest report of each partition. */
  readonly reports: readonly (PartitionReport | undefined)[]
}

/** Further families stay in partition 0, so that a layout stays small. */
const maxFamilies = 1000

/** Returns undefined if nothing changes. */
export function reviseLayout(input: RevisionInput): Layout | undefined {
  const { layout, reports } = input
  const version = layout.version + 1
  const journalIds = Array.from(
    { length: Math.max(input.count, layout.journalIds.length) },
    (_, partition) => layout.journalIds[partition] || (reports[partition]?.journalId ?? ''),
  )
  // Slots move only to journals that exist, so a wrong address never strands any work.
  const mayGrow =
    countOwners(layout) < journalIds.length && journalIds.slice(1).every((id) => id !== '')
  const families = placeFamilies(input, version)
  const names = new Set(families.map(({ name }) => name))
  const jobs = listPlacedJobs(input, names)
  const turns = assignTurns(input, jobs, version)
  const hasNewHolder = turns.some((turn) => turn.since === version && turn.holder !== undefined)
  const lastTokens = hasNewHolder ? Array.from(reports, (report) => report?.lastToken ?? 0) : []
  const next: Layout = {
    ...layout,
    journalIds,
    ...(mayGrow && {
      tables: [...layout.tables, growTable(layout, journalIds.length)],
      grownIn: version,
    }),
    families,
    turns,
    definitions: hashDefinitions(jobs),
    minToken: Math.max(layout.minToken, ...lastTokens),
  }
  // A new table changes `grownIn` too, so the large tables need no comparison.
  const [before, after] = [layout, next].map((one) => JSON.stringify({ ...one, tables: [] }))
  return before === after ? undefined : { ...next, version }
}

/** Returns the jobs whose definitions every partition needs. */
export function listPlacedJobs(
  { jobs, findJob }: Pick<RevisionInput, 'jobs' | 'findJob'>,
  families: Pick<ReadonlySet<string>, 'has'>,
): Job[] {
  const placed = new Set(jobs.filter((job) => families.has(familyOf(job.name))))
  for (const { policy } of placed)
    for (const job of policy.next.map(findJob)) if (job !== undefined) placed.add(job)
  return [...placed].filter(({ version }) => version > 0).sort((one, other) => one.id - other.id)
}

export function hashDefinitions(jobs: readonly Job[]): number {
  return hash53(jobs.map(({ id, version }) => `${id}:${version}`).join())
}

function placeFamilies(input: RevisionInput, since: number): Family[] {
  const families = new Map(indexOf(input.layout).families)
  const gather = (name: string): void => {
    if (families.get(name)?.isGathered !== true)
      families.set(name, { name, isGathered: true, since })
  }
  const defined = input.jobs.filter(({ version }) => version > 0)
  for (const [name, versions] of Map.groupBy(defined, (job) => familyOf(job.name))) {
    const maySpread = versions.every(isSpreadable)
    if (families.has(name)) {
      if (!maySpread) gather(name)
    } else if (maySpread && families.size < maxFamilies)
      families.set(name, { name, isGathered: false, since })
  }
  // A firing that is left in another partition fires its follow-up jobs there.
  for (const { policy } of listPlacedJobs(input, families))
    for (const name of policy.next) if (!families.has(name)) gather(name)
  return [...families.values()]
}

/**
 * A turn passes through nobody, until all partitions have seen that and have no running attempt.
 * The firings that were left in other partitions are older, so they go first.
 */
function assignTurns(
  { layout, reports }: RevisionInput,
  jobs: readonly Job[],
  since: number,
): Turn[] {
  const { turns } = indexOf(layout)
  const units = new Set(jobs.flatMap((job) => unitOf(job) ?? []))
  return Array.from(units, (unit): Turn => {
    const turn = turns.get(unit)
    const vacant = { unit, holder: undefined, since }
    if (turn === undefined) return vacant
    const states = layout.journalIds.map((journalId, partition) => {
      const report = reports[partition]
      const { runningCount = 0, waitingSince = 0 } =
        report?.units.find((one) => one.unit === unit) ?? {}
      // A journal that has not stated its id has no work.
      const isCurrent = (report?.version ?? 0) >= turn.since || (partition > 0 && journalId === '')
      return { partition, isCurrent, runningCount, waitingSince }
    })
    const [oldest] = states
      .filter((one) => one.partition > 0 && one.waitingSince > 0)
      .sort((one, other) => one.waitingSince - other.waitingSince)
    if (turn.holder === undefined) {
      const isQuiet = states.every((one) => one.isCurrent && one.runningCount === 0)
      return isQuiet ? { unit, holder: oldest?.partition ?? 0, since } : turn
    }
    const held = states[turn.holder]!
    const isOver =
      turn.holder === 0 ? oldest !== undefined : held.isCurrent && held.waitingSince === 0
    return isOver ? vacant : turn
  })
}
