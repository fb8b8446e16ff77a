/** Applies the access rules to jobs, for every protocol that applications use. */
import type { Access, Caller, InternalAccess } from '@settee/kit/internal'
import { policy as policies, type Content } from '../core/commands.ts'
import { hasSchedule, timingOf, type JobOptions, type ScheduleOwner } from '../core/options.ts'
import type { JobRights } from '../core/roster.ts'
import type { Job, State } from '../core/state.ts'
import { parseJobName } from '../protocol/job-name.ts'
import type { Limit } from '../protocol/limit.ts'
import type { PutRequest } from '../protocol/managed.ts'
import type { Offer } from '../protocol/worker-api.ts'

const anonymous = 'anonymous'

/** Rules name a job without its version, so `saga:deliver` covers all versions of that saga. */
export function rightsOf(access: Access, caller: Caller | undefined): JobRights {
  const check: JobRights = (action, job) =>
    access.permission(action, parseJobName(job).resource).check(caller)
  const certificate = caller?.verifiedBy === 'certificate' && { certificate: caller.credential }
  return Object.assign(check, { owner: { name: caller?.name ?? anonymous, ...certificate } })
}

/** Returns why the job's schedule must not fire; undefined if it may. */
export function findScheduleDenial(
  access: InternalAccess,
  { name, policy, timing }: Job,
): string | undefined {
  const { owner, app, handler, next } = policy
  if (owner === undefined) return undefined
  const caller = callerOf(owner)
  if (owner.certificate !== undefined && access.isRevoked(owner.certificate))
    return `the certificate of "${owner.name}" has been revoked`
  // The schedule belongs to the service and not to one token, so that a token can be replaced.
  if (caller?.verifiedBy === 'token' && access.hasToken?.(owner.name) === false)
    return `all tokens of "${owner.name}" have been revoked`
  const rights = rightsOf(access, caller)
  const ownNames = policy.schedule ? [] : [name, ...(timing.window ? [`${app}:${handler}`] : [])]
  for (const one of [...ownNames, ...next]) {
    const denial = rights('enqueue', one)
    if (denial !== undefined) return denial.message
  }
  return undefined
}

function callerOf({ name, certificate }: ScheduleOwner): Caller | undefined {
  if (certificate !== undefined) return { name, verifiedBy: 'certificate', credential: certificate }
  return name === anonymous ? undefined : { name, verifiedBy: 'token', credential: '' }
}

/** Returns the owner that a job has after a worker has declared it. */
export function findOwner(
  job: Job | undefined,
  { owner }: JobRights,
  isUnchanged: boolean,
): ScheduleOwner | undefined {
  const current = job?.policy.owner
  // The same declaration from a process without an identity takes nothing over.
  if (isUnchanged && (owner === undefined || (owner.name === anonymous && !current))) return current
  return owner
}

/** @throws SETTEE_ACCESS_DENIED. */
export function requireEnqueue(rights: JobRights, job: string): void {
  const denial = rights('enqueue', job)
  if (denial !== undefined) throw denial
}

/** Whoever may use a limit can also set its numbers and fill it. */
export function findLimitDenial(rights: JobRights, { name }: Limit): Error | undefined {
  return rights('run', `limit:${name}`)
}

/** Declaring a job needs `run`. Its schedule, and each job that follows it, need `enqueue`. */
export function checkDeclaration(rights: JobRights, { name, options }: Offer): Error | undefined {
  let denial = rights('run', name)
  try {
    const declared = JSON.parse(options) as JobOptions
    if (hasSchedule(timingOf(declared))) denial ??= rights('enqueue', name)
    if (declared.limit) denial ??= findLimitDenial(rights, declared.limit)
    for (const next of declared.next ?? []) denial ??= rights('enqueue', next)
  } catch {
    // The catalog refuses invalid options, with a better message.
  }
  return denial
}

/**
 * The names on which creating a managed job needs `enqueue`. The job may name any handler of any
 * application, so its own name is not enough.
 */
export function namesReachedBy({ jobs }: State, request: PutRequest): string[] {
  const { job, app, handler, options } = request
  const { next } = JSON.parse(options) as JobOptions
  const names = [job, `${app}:${handler}`, ...(Array.isArray(next) ? next.map(String) : [])]
  for (const { name, policy, timing } of jobs.values())
    if (policy.app === app && policy.handler === handler && !timing.window) names.push(name)
  return names
}

export function withOwner(
  draft: Content<'define'>,
  owner: ScheduleOwner | undefined,
): Content<'define'> {
  return { ...draft, policy: policies.share({ ...draft.policy, owner }) }
}
