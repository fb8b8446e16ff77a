/** Divides checks among machines by their recorded durations. Each machine gets the same result. */
import { hash } from 'node:crypto'
import type { Shard } from '../shard.ts'
import { planJobs, type Durations } from '../testing/schedule.ts'
import { expectWallSeconds, type Check } from './check.ts'

/** The longest group goes first, each to the shard that has the least work so far. */
export function selectShard(
  checks: readonly Check[],
  shard: Shard,
  durations: Durations,
  readText: (file: string) => string,
): Check[] {
  const groups = [...Map.groupBy(checks, ({ step }) => step).values()]
    .flatMap((ofStep) => groupByProcess(ofStep, durations, readText))
    .map((group) => ({ group, seconds: expectWallSeconds(group, durations) }))
    .toSorted((a, b) => b.seconds - a.seconds)
  const loads = new Array<number>(shard.count).fill(0)
  const selected = new Set<Check>()
  for (const { group, seconds } of groups) {
    const index = loads.indexOf(Math.min(...loads))
    loads[index]! += seconds
    if (index === shard.number - 1) for (const check of group) selected.add(check)
  }
  return checks.filter((check) => selected.has(check))
}

/** Shards add up to the whole only if they were planned with the same durations. */
export function describePlan({ number, count }: Shard, durations: Durations): string {
  const digest = hash('sha256', JSON.stringify(durations)).slice(0, 8)
  return `Shard ${number} of ${count}, planned with the durations ${digest}.`
}

/** Test files that share a process, and with it their set-up, stay together. */
export function groupByProcess(
  checksOfStep: readonly Check[],
  durations: Durations,
  readText: (file: string) => string,
): (readonly Check[])[] {
  if (checksOfStep[0]?.file === undefined) return [checksOfStep]
  const byFile = new Map(checksOfStep.map((check) => [check.file!, check]))
  const jobs = planJobs([...byFile.keys()], durations, readText)
  return jobs.map((files) => files.map((file) => byFile.get(file)!))
}
