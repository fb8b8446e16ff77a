/**
 * Divides test files into jobs, one process each, and orders the jobs longest first, so that no
 * core is idle at the end of a run.
 *
 * The expected durations are in `durations.json`, which `npm test -- --record` rewrites. A missing
 * or outdated entry can make a run longer.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sharedProcessOf } from './tiers.ts'

/** Seconds by test file. */
type Durations = Readonly<Record<string, number>>

const durationsFile = join(import.meta.dirname, 'durations.json')

/** Test files are not recorded if they take less time, in seconds. */
const minRecordedSeconds = 2

/** The assumed duration of a file that is not recorded, in seconds. */
const defaultSeconds = { unit: 0.2, other: 1 } as const

/**
 * The length in seconds after which a shared process gets no further file. Shorter jobs repeat
 * their set-up more often, and longer ones leave a core idle at the end.
 */
const sharedJobSeconds: Readonly<Record<string, number>> = { unit: 20, browser: 90 }
const packageJobSeconds = 60

interface Job {
  readonly files: string[]
  seconds: number
}

export function planJobs(
  files: readonly string[],
  durations: Durations,
  readText: (file: string) => string,
): string[][] {
  const jobs: Job[] = []
  const open = new Map<string | undefined, Job>()
  for (const file of files) {
    const kind = sharedProcessOf(file, readText(file))
    let job = open.get(kind)
    if (
      kind === undefined ||
      job === undefined ||
      job.seconds >= (sharedJobSeconds[kind] ?? packageJobSeconds)
    ) {
      job = { files: [], seconds: 0 }
      jobs.push(job)
      open.set(kind, job)
    }
    job.files.push(file)
    job.seconds += durations[file] ?? defaultSeconds[kind === 'unit' ? 'unit' : 'other']
  }
  return jobs.toSorted((a, b) => b.seconds - a.seconds).map((job) => job.files)
}

export function readDurations(): Durations {
  return JSON.parse(readFileSync(durationsFile, 'utf8')) as Durations
}

/** Replaces the entries of the measured files, and drops those of files that no longer exist. */
export function recordDurations(
  measured: readonly { readonly file: string; readonly durationMs: number }[],
  allFiles: readonly string[],
): void {
  const seconds = { ...readDurations() }
  for (const { file, durationMs } of measured) seconds[file] = Math.round(durationMs / 1000)
  const entries = allFiles
    .map((file) => [file, seconds[file] ?? 0] as const)
    .filter(([, value]) => value >= minRecordedSeconds)
  writeFileSync(durationsFile, `${JSON.stringify(Object.fromEntries(entries), undefined, 2)}\n`)
}
