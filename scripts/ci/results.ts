/**
 * Keeps the results of checks as JSON lines, and says which checks have passed on a tree. Every
 * `.jsonl` file of the folder counts, so copying a file carries its results to another machine.
 */
import { appendFileSync, globSync, mkdirSync, readFileSync, renameSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Check } from './check.ts'
import type { Tree } from './tree.ts'

export interface Outcome {
  readonly check: string
  /** Numbers of tests. A check without tests counts as one. */
  readonly passed: number
  readonly failed: number
  readonly skipped?: number
  /** Present if the run ended before the check did, after `seconds`. */
  readonly isStopped?: true
  /** The number of mutants that no test has detected. */
  readonly survived?: number
  readonly seconds: number
}

export interface Result extends Outcome, Tree {
  /** ISO 8601, for the reader, and to order the results of different files. */
  readonly endedAt: string
}

/** The size in bytes after which a file replaces its predecessor. It holds about 20 long runs. */
const maxFileBytes = 8 * 2 ** 20

/** @param latest the latest known result, which may come from a machine whose clock is ahead. */
export function appendResults(
  file: string,
  tree: Tree,
  outcomes: readonly Outcome[],
  latest?: Result,
): void {
  const endedAt = new Date(
    Math.max(Date.now(), Date.parse(latest?.endedAt ?? '1970') + 1),
  ).toISOString()
  const lines = outcomes.map((outcome) => JSON.stringify({ ...outcome, ...tree, endedAt }))
  mkdirSync(dirname(file), { recursive: true })
  if ((statSync(file, { throwIfNoEntry: false })?.size ?? 0) > maxFileBytes) {
    renameSync(file, file.replace(/(\.jsonl)?$/, '-older.jsonl'))
  }
  // The first line break ends a line that a crash has left incomplete.
  if (lines.length > 0) appendFileSync(file, `\n${lines.join('\n')}\n`)
}

/** Oldest first. `warn` gets a message for each file with lines that are no results. */
export function readResults(folder: string, warn: (message: string) => void): Result[] {
  const results = globSync('**/*.jsonl', { cwd: folder }).flatMap((name) => {
    const lines = readFileSync(join(folder, name), 'utf8').split(/[\r\n]/)
    const parsed = lines.filter((line) => line.trim() !== '').map(parseResult)
    const damagedCount = parsed.filter((result) => result === undefined).length
    if (damagedCount > 0) warn(`${join(folder, name)}: ignoring ${damagedCount} unreadable lines`)
    return parsed.filter((result) => result !== undefined)
  })
  return results.toSorted((a, b) => Date.parse(a.endedAt) - Date.parse(b.endedAt))
}

function parseResult(line: string): Result | undefined {
  try {
    const result = JSON.parse(line.trim()) as Result
    const { check, source, prose, endedAt, passed, failed, seconds, survived = 0 } = result
    const isComplete =
      [check, source, prose].every((value) => typeof value === 'string') &&
      [passed, failed, seconds, survived, Date.parse(endedAt)].every(Number.isFinite)
    return isComplete ? result : undefined
  } catch {
    return undefined
  }
}

/** `flaky`: its latest run has passed, and an earlier one on the same tree has failed. */
export type Status = 'passed' | 'flaky' | 'failed' | 'not run'

export function isLeft(status: Status): boolean {
  return status === 'failed' || status === 'not run'
}

export function findStatuses(
  checks: readonly Check[],
  results: readonly Result[],
  tree: Tree,
): Map<Check, Status> {
  const ofSource = Map.groupBy(
    // A check that was stopped, or whose tests were all skipped, has not run.
    results.filter(({ source, passed, failed }) => source === tree.source && passed + failed > 0),
    ({ check }) => check,
  )
  const runsOf = ({ name, readsProse }: Check): Result[] =>
    (ofSource.get(name) ?? []).filter(({ prose }) => !readsProse || prose === tree.prose)
  const tooMany = findTooManySurvivors(checks, (check) => runsOf(check).at(-1))
  return new Map(
    checks.map((check): [Check, Status] => {
      const runs = runsOf(check)
      if (runs.length === 0) return [check, 'not run']
      if (runs.at(-1)!.failed > 0 || tooMany.has(check.survivors?.total)) return [check, 'failed']
      return [check, runs.some(({ failed }) => failed > 0) ? 'flaky' : 'passed']
    }),
  )
}

/** The checks whose latest attempt on this source was stopped, with its duration in seconds. */
export function findStopped(results: readonly Result[], { source }: Tree): Map<string, number> {
  const latest = new Map(
    results.filter((one) => one.source === source).map((one) => [one.check, one]),
  )
  const stopped = latest.values().filter(({ isStopped }) => isStopped === true)
  return new Map(stopped.map(({ check, seconds }) => [check, seconds]))
}

/**
 * The mutation runs whose shards together have more survivors than the limit. A
 * limit for each shard would be stricter than that of the whole run.
 */
function findTooManySurvivors(
  checks: readonly Check[],
  outcomeOf: (check: Check) => Outcome | undefined,
): Set<string | undefined> {
  const totals = new Set<string | undefined>()
  for (const [total, shards] of Map.groupBy(checks, ({ survivors }) => survivors?.total)) {
    const count = shards.reduce((sum, check) => sum + (outcomeOf(check)?.survived ?? 0), 0)
    if (count > (shards[0]!.survivors?.limit ?? Infinity)) totals.add(total)
  }
  return totals
}
