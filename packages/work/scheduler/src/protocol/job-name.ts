/**
 * The only code that takes the name of a job apart. The forms are stored and sent. @format
 *
 *     saga:NAME@VERSION   workflow:NAME@VERSION   anything else is an ordinary job
 */
import { remember } from '@settee/kit/internal'

const durableKinds = ['saga', 'workflow'] as const
type DurableJobKind = (typeof durableKinds)[number]

export interface JobName {
  readonly kind: 'job' | DurableJobKind
  /** The name that the user chose. For an ordinary job, that is the whole name. */
  readonly name: string
  /** Empty for an ordinary job, and in a name that stands for all versions. */
  readonly version: string
  /** The name without its `@` and what follows, as access rules have it. */
  readonly resource: string
  /** The name up to and including its `@`. Within a family, equal ids go to one partition. */
  readonly family: string
  /** Whether its firings have a history. The stored formats give one to every name with an `@`. */
  readonly isDurable: boolean
  /** Whether it is an ordinary job with an `@`, such as `invoice@eu`; see core/call-ids.ts. */
  readonly isSibling: boolean
}

const parsedNames = new Map<string, JobName>()
const maxParsedNames = 4096
/** A request is routed before its name is validated, and no valid name is longer. */
const maxCachedLength = 300
/** One enqueue asks for the same name about ten times. */
let lastJob = ''
let lastParsed = split(lastJob)

export function parseJobName(job: string): JobName {
  if (job === lastJob) return lastParsed
  if (job.length > maxCachedLength) return split(job)
  lastParsed = job.includes('@')
    ? (parsedNames.get(job) ?? remember(parsedNames, maxParsedNames, job, split(job)))
    : split(job)
  lastJob = job
  return lastParsed
}

function split(job: string): JobName {
  const at = job.indexOf('@')
  if (at < 0) {
    // prettier-ignore
    return { kind: 'job', name: job, version: '', resource: job, family: job, isDurable: false, isSibling: false }
  }
  const kind = durableKinds.find((one) => job.startsWith(`${one}:`))
  return {
    kind: kind ?? 'job',
    name: kind === undefined ? job : job.slice(kind.length + 1, at),
    version: kind === undefined ? '' : job.slice(at + 1),
    resource: job.slice(0, at),
    family: job.slice(0, at + 1),
    isDurable: true,
    isSibling: kind === undefined,
  }
}

/** Without a version, the result finds an id in any version. */
export function formatJobName(kind: DurableJobKind, name: string, version = ''): string {
  return `${kind}:${name}@${version}`
}

export function familyOf(job: string): string {
  return parseJobName(job).family
}

export function isSaga(job: string): boolean {
  return parseJobName(job).kind === 'saga'
}

export function isWorkflowJob(job: string): boolean {
  return parseJobName(job).kind === 'workflow'
}

/** Returns the module through which operators manage the job, unless it is an ordinary job. */
export function managerOf(job: string): DurableJobKind | undefined {
  const { kind } = parseJobName(job)
  return kind === 'job' ? undefined : kind
}

/** The job that starts a workflow on a schedule has this prefix, followed by the workflow's name. @format */
export const scheduleJobPrefix = 'workflow-schedule:'
