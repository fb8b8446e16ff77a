/** What `.ci/run` divides among shards, runs, and keeps a result for. */
import type { Durations } from '../testing/schedule.ts'

/**
 * The queues in the order in which they run. `workers` is the number of commands at a time, and
 * `lanes` the number of checks that then run at a time on two cores.
 */
export const queues = {
  /** `npm test`, before anything beyond `npm ci` is installed, as for a new contributor. */
  unit: { workers: 1, lanes: 2, needsSetup: false },
  system: { workers: 1, lanes: 3, needsSetup: false },
  integration: { workers: 1, lanes: 3, needsSetup: true },
  /** Commands that use both cores. Beside them, the Java peers would miss their deadlines. */
  busy: { workers: 1, lanes: 1, needsSetup: true },
  long: { workers: 1, lanes: 2, needsSetup: true },
  repeated: { workers: 2, lanes: 2, needsSetup: true },
  /** Peers often wait for timers, so two workers would leave a quarter of the CPU time unused. */
  peers: { workers: 3, lanes: 3, needsSetup: true },
  /** Checks without deadlines. They also get the CPU time that the queues above leave idle. */
  compute: { workers: 2, lanes: 2, needsSetup: false },
  /** Checks that need an idle machine. */
  alone: { workers: 1, lanes: 1, needsSetup: true },
} as const

export type Queue = keyof typeof queues

export interface Command {
  readonly words: readonly string[]
  /** Variables to set. Undefined removes one. */
  readonly env?: Readonly<Record<string, string | undefined>>
  /** Whether it runs without a locale, in a time zone far from UTC, and with a private TMPDIR. */
  readonly isPlain?: boolean
  /** Whether its database servers copy their first files; see tools/databases/src/server.ts. */
  readonly usesTemplates?: boolean
}

export interface Check {
  /** Unique, and the key of its results and its recorded duration. */
  readonly name: string
  /** The test files of one step run in one command. Any other check is a step by itself. */
  readonly step: string
  readonly queue: Queue
  readonly command: Command
  /** The test file that the command runs for this check. */
  readonly file?: string
  /** Whether a change to a Markdown file or to `docs/` can change its result. */
  readonly readsProse: boolean
  /** The command that builds its peers ahead of the run. */
  readonly build?: Command
  /** For a shard of mutants: the shards with the same `total` share one limit of survivors. */
  readonly survivors?: { readonly total: string; readonly limit: number }
}

/** No check may take longer, so that a run of a quarter of an hour always makes progress. */
export const maxCheckSeconds: number = 15 * 60

const unrecordedSeconds = { unit: 0.2, test: 1, other: 120 } as const

/** A test that is repeated in another environment is assumed to take as long as it usually does. */
export function expectSeconds({ name, file, queue }: Check, durations: Durations): number {
  const recorded = durations[name] ?? (queue === 'repeated' ? undefined : durations[file ?? name])
  if (recorded !== undefined) return recorded
  if (queue === 'unit') return unrecordedSeconds.unit
  return unrecordedSeconds[queue === 'system' || queue === 'integration' ? 'test' : 'other']
}

/** The time that `checks` add to a run on two cores, in seconds. */
export function expectWallSeconds(checks: readonly Check[], durations: Durations): number {
  return checks.reduce((sum, check) => {
    return sum + expectSeconds(check, durations) / queues[check.queue].lanes
  }, 0)
}

/** @param stopped the seconds after which checks were stopped; they need clearly more than that. */
export function raiseDurations(
  checks: readonly Check[],
  durations: Durations,
  stopped: ReadonlyMap<string, number>,
): Durations {
  const raised = checks
    .filter(({ name }) => stopped.has(name))
    .map((one) => [one.name, Math.max(expectSeconds(one, durations), 1.5 * stopped.get(one.name)!)])
  return { ...durations, ...(Object.fromEntries(raised) as Durations) }
}
