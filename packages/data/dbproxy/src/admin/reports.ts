/**
 * Keeps the last report of each pool and proxy in the control plane's memory, and merges the
 * reports of each rule set.
 */
import type { EngineReport, NotableStatement, ReplicaStatus, ShardingStatus } from '../api.ts'

/** A reporter is dropped after this time without a report, in ms. */
const expiryMs = 10_000
/** Beyond this number, the reporter with the oldest report is dropped. */
const maxReporters = 1000
const maxStatements = 100

interface Entry {
  readonly application: string
  readonly report: EngineReport
  readonly atMs: number
}

const statesBySeverity = ['primary', 'readable', 'behind', 'unused', 'down']

export class Reports {
  /** Ordered from oldest to newest. */
  readonly #entries = new Map<string, Entry>()

  take(id: string, entry: Entry): void {
    this.#entries.delete(id)
    this.#entries.set(id, entry)
    this.#expire(entry.atMs)
  }

  isEmpty(nowMs: number): boolean {
    this.#expire(nowMs)
    return this.#entries.size === 0
  }

  list(nowMs: number): ShardingStatus[] {
    this.#expire(nowMs)
    const byRules = Map.groupBy(this.#entries.values(), ({ report }) => report.rules)
    return [...byRules].map(([name, entries]) => mergeReports(name, entries)).toSorted(byName)
  }

  #expire(nowMs: number): void {
    for (const [id, { atMs }] of this.#entries) {
      if (nowMs - atMs <= expiryMs && this.#entries.size <= maxReporters) return
      this.#entries.delete(id)
    }
  }
}

function mergeReports(name: string, entries: readonly Entry[]): ShardingStatus {
  const reports = entries.map(({ report }) => report)
  const count = (key: keyof EngineReport['counts']): number =>
    sum(reports, ({ counts }) => counts[key])
  const applications = Map.groupBy(entries, ({ application }) => application)
  const shards = Map.groupBy(
    reports.flatMap((report) => report.shards),
    (shard) => shard.name,
  )
  const statements = Map.groupBy(
    reports.flatMap((report) => report.statements),
    ({ route, text }) => `${route} ${text}`,
  )
  const reportWithMove = reports.findLast(
    ({ move, moveProblem }) => move !== null || moveProblem !== '',
  )
  return {
    name,
    applications: [...applications]
      .map(([one, instances]) => ({ name: one, instanceCount: instances.length }))
      .toSorted(byName),
    counts: {
      one: count('one'),
      scatter: count('scatter'),
      cross: count('cross'),
      refused: count('refused'),
      globalCommits: count('globalCommits'),
    },
    shards: [...shards]
      .map(([shard, observations]) => ({
        name: shard,
        primaries: [...new Set(observations.map(({ primary }) => primary))].toSorted(),
        reporterCount: observations.length,
        downCount: observations.filter(({ isDown }) => isDown).length,
        statementCount: sum(observations, ({ statementCount }) => statementCount),
        replicas: [
          ...Map.groupBy(
            observations.flatMap(({ replicas }) => replicas),
            (one) => one.name,
          ).values(),
        ]
          .map(findWorstStatus)
          .toSorted(byName),
      }))
      .toSorted(byName),
    statements: [...statements.values()]
      .map(mergeStatements)
      .toSorted((a, b) => b.count - a.count || a.text.localeCompare(b.text))
      .slice(0, maxStatements),
    move: reportWithMove?.move ?? null,
    moveProblem: reportWithMove?.moveProblem ?? '',
  }
}

function findWorstStatus(observations: readonly ReplicaStatus[]): ReplicaStatus {
  const severity = ({ state }: ReplicaStatus): number => statesBySeverity.indexOf(state)
  return observations.toSorted(
    (a, b) => severity(b) - severity(a) || (b.lagMs ?? 0) - (a.lagMs ?? 0),
  )[0]!
}

function mergeStatements(observations: readonly NotableStatement[]): NotableStatement {
  const latest = observations.reduce((newest, one) => (one.lastAt > newest.lastAt ? one : newest))
  return {
    ...latest,
    count: sum(observations, ({ count }) => count),
    sumMs: sum(observations, ({ sumMs }) => sumMs),
  }
}

function sum<Item>(items: readonly Item[], read: (item: Item) => number): number {
  return items.reduce((total, item) => total + read(item), 0)
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name.localeCompare(b.name, 'en', { numeric: true })
}
