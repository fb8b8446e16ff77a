/** How much may wait. At a limit calls are refused and times wait; nothing that was taken is dropped. */
import type { Job, State } from './state.ts'

export interface Limits {
  readonly maxJobs: number
  /** Firings that have not ended, and likewise their runs; one job may have a quarter. */
  readonly maxOpen: number
  /** Of their payloads; one job may have a quarter. */
  readonly maxOpenBytes: number
}

export const defaultLimits: Limits = {
  maxJobs: 200_000,
  maxOpen: 500_000,
  maxOpenBytes: 128 * 2 ** 20,
}

/** Why the job takes no further firing; empty when it does. */
export function shortageOf(state: State, limits: Limits, job: Job): string {
  const { maxOpen, maxOpenBytes } = limits
  const find = (name: string) => state.jobs.get(name)
  // A step is never refused, so the jobs before it are.
  const steps =
    job.policy.next.length === 0
      ? [job]
      : [...stepsFrom([job.name], find)].flatMap((name) => find(name) ?? [])
  for (const { name, backlog, policy } of steps) {
    // So a job that has nothing open keeps its pace, whatever the others do.
    if (backlog === undefined) continue
    const count = backlog.firings.size
    const runCount = policy.shards === 'all' ? count : count * policy.shards
    if (4 * runCount >= maxOpen || 4 * backlog.sizeBytes >= maxOpenBytes) {
      return `${count} firings of ${name} with ${backlog.sizeBytes} bytes have not ended, which is the limit for one job`
    }
    const shortage = totalShortageOf(state, limits)
    if (shortage !== '') return shortage
  }
  return ''
}

/** The same for all jobs together. */
export function totalShortageOf({ firings, leases, sizeBytes }: State, limits: Limits): string {
  if (Math.max(firings.size, leases.size) < limits.maxOpen && sizeBytes < limits.maxOpenBytes)
    return ''
  return `${firings.size} firings with ${sizeBytes} bytes have not ended, which is the limit`
}

/** These names, and those of all jobs that follow them. */
export function stepsFrom(
  first: readonly string[],
  find: (name: string) => Pick<Job, 'policy'> | undefined,
): Set<string> {
  const names = new Set(first)
  for (const name of names) for (const next of find(name)?.policy.next ?? []) names.add(next)
  return names
}
