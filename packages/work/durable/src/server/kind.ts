/** What the control plane's shared code must know about sagas or about workflows. */
import type { RecordCodec, TableLayout } from '@settee/boot/internal/archive'
import type { Counter, Histogram, Meter, SetteeError } from '@settee/kit/internal'
import {
  parseJobName,
  type Firing,
  type Job,
  type OpenItem,
  type Remains,
} from '@settee/scheduler/internal/module'

export interface Kind {
  /** Names the module and its archive. Jobs start with `NAME:`, and console pages with `/NAMEs`. */
  readonly name: 'saga' | 'workflow'
  /** The start of the names of the jobs that keep undelivered signals. @format */
  readonly undeliveredPrefix: string
  readonly codec: RecordCodec<Firing>
  readonly layout: TableLayout<Firing>
  /** Returns what is kept of an ended firing's texts when it is erased. */
  remainsOf(firing: Firing): Remains
  /** All statuses that `outcomeOf` can return. */
  readonly outcomes: readonly string[]
  readonly metrics: KindMetrics
  /** Returns the status and reason of a firing that has ended. */
  outcomeOf(firing: Firing): { readonly status: string; readonly why: string }
  /** Returns the code of the error that the work has failed with, or is held up by. */
  errorCodeOf(item: Pick<OpenItem, 'summary' | 'firing'>): string | undefined
  /** Returns a text that the archived records with this status contain, or an empty one. */
  archiveHintOf(status: string): string
  /** All kinds that `incidentKindOf` can return. */
  readonly incidentKinds: readonly string[]
  /** Classifies a firing that is dead or has reported a problem. */
  incidentKindOf(firing: Firing): string
  /** Returns the words of an incident's message that follow the name and id. */
  describeIncident(incidentKind: string, reason: string): string
  badOption(message: string): SetteeError
  refuseErasure(reason: string): Error
}

export interface KindMetrics {
  /** Registers the gauges. */
  measure(
    meter: Meter,
    counts: Readonly<Record<'open' | 'dead' | 'blocked' | 'reported', () => number>>,
  ): void
  bindStarted(meter: Meter, name: string): Counter
  bindEnded(meter: Meter, name: string, outcome: string): Counter
  bindDuration(meter: Meter, name: string): Histogram
}

export function isOfKind({ name }: Kind, job: string): boolean {
  return parseJobName(job).kind === name
}

/** Returns `NAME@VERSION`. */
export function fullNameOf(job: Pick<Job, 'name'>): string {
  const { name, version } = parseJobName(job.name)
  return `${name}@${version}`
}

export function splitName(job: Pick<Job, 'name'>): Record<'name' | 'version', string> {
  const { name, version } = parseJobName(job.name)
  return { name, version }
}

/** Returns the path of the page in the console. */
export function pageOf({ name }: Kind, { job, key }: Pick<Firing, 'job' | 'key'>): string {
  return `/${name}s/${encodeURIComponent(splitName(job).name)}/${encodeURIComponent(key)}`
}

/** Returns the path of the list in the console, filtered by the name of a saga or workflow. */
export function listPageOf(kind: Kind, name = ''): string {
  return `/${kind.name}s${name === '' ? '' : `?${kind.name}=${encodeURIComponent(name)}`}`
}
