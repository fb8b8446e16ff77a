/** The scheduler's side of protocol/permits.ts. */
import { isWorkflow } from '../../histories/core/history.ts'
import { findLeaseToken } from '../../core/permits/transitions.ts'
import type { JobRights } from '../../core/roster.ts'
import type { Firing, Job } from '../../core/state.ts'
import { badOption, jobError } from '../../errors.ts'
import { checkLimit, checkLimitKey, explainNewFormat } from '../../protocol/limit.ts'
import type { ClaimRequest, ClaimResponse, StepClaim } from '../../protocol/permits.ts'
import { findLimitDenial } from '../job-access.ts'
import { Waits } from '../waits.ts'
import type { Claim, Claimant, ClaimTable } from './claim-table.ts'
import type { PermitHost } from './ports.ts'

/** It has only the id of its firing, which may be evicted. */
interface Workflow extends Claimant {
  readonly group: Job
  readonly firing: number
  /** By tag. */
  readonly claims: Map<string, Claim>
  /** Those of its last request. */
  token: number
  sequence: number
  isWaking: boolean
}

const maxTagLength = 300

export class StepPermits {
  readonly #host: PermitHost
  readonly #table: ClaimTable
  /** Sends the changes to the arbiter, and receives its offers. */
  readonly #report: () => Promise<void> | void
  /** By the id of the firing. */
  readonly #workflows = new Map<number, Workflow>()
  readonly #waits = new Waits<number, true>()

  constructor(host: PermitHost, table: ClaimTable, report: () => Promise<void> | void) {
    this.#host = host
    this.#table = table
    this.#report = report
  }

  start(): void {
    const { state } = this.#host
    for (const { job, firing, token, sequence, statedAt, claims } of state.claims.values()) {
      const workflow = this.#workflowOf(state.jobs.get(job)!, firing)
      Object.assign(workflow, { token, sequence })
      for (const stored of claims) {
        if (stored.isHeld && findLeaseToken(state, firing) !== token) continue
        const claim = this.#table.add(workflow, stored, statedAt)
        workflow.claims.set(stored.tag, claim)
        if (stored.isHeld) this.#table.move(claim, 'held')
      }
    }
  }

  async claim(
    worker: string,
    { token, sequence, claims }: ClaimRequest,
    rights: JobRights,
  ): Promise<ClaimResponse | undefined> {
    const firing = this.#findFiring(worker, token)
    if (firing === undefined) return undefined
    const wanted = new Map(claims.map((one) => [one.tag, checkClaim(one)]))
    const workflow = this.#workflowOf(firing.job, firing.id)
    if (workflow.token === token && workflow.sequence > sequence) throw outdatedError()
    Object.assign(workflow, { token, sequence })
    const refusal = this.#replaceClaims(workflow, wanted, rights)
    await this.#report()
    if (this.#findFiring(worker, token) === undefined) return undefined
    if (workflow.sequence > sequence) throw outdatedError()
    const granted = await this.#takeOffers(workflow)
    return granted && { granted, refusal }
  }

  async awaitOffer(worker: string, token: number): Promise<boolean> {
    const firing = this.#findFiring(worker, token)
    const workflow = firing && this.#workflows.get(firing.id)
    const isNews = ({ phase }: Claim): boolean => phase === 'offered' || phase === 'parked'
    if (workflow === undefined || workflow.claims.values().some(isNews)) return true
    return (await this.#waits.wait(workflow.firing, this.#host.steadyMs)) ?? false
  }

  /** Call this when an attempt has ended, or the firing was suspended, has died or has ended. */
  review({ id, phase }: Firing): void {
    const workflow = this.#workflows.size === 0 ? undefined : this.#workflows.get(id)
    if (workflow === undefined || workflow.hasWorker()) return
    const isStored = this.#host.state.claims.get(id)?.token === workflow.token
    for (const [tag, claim] of workflow.claims) {
      if (claim.phase === 'held' || !isStored) this.#end(workflow, tag)
      else if (claim.phase !== 'offered') this.#table.move(claim, 'waiting')
    }
    this.#waits.resolve(id)
    if (workflow.claims.size === 0) this.#workflows.delete(id)
    else if (phase === 'deferred') this.#announceOffers(workflow)
  }

  sweep(nowMs: number): void {
    this.#waits.sweep(nowMs)
  }

  #findFiring(worker: string, token: number): Firing | undefined {
    const run = this.#host.roster.members.get(worker)?.runs.get(token)
    return run?.token === token && isWorkflow(run.firing) ? run.firing : undefined
  }

  #workflowOf(job: Job, firing: number): Workflow {
    const { state } = this.#host
    const workflow: Workflow = this.#workflows.get(firing) ?? {
      group: job,
      firing,
      priority: state.firings.get(firing)?.priority || job.policy.priority,
      claims: new Map(),
      token: 0,
      sequence: 0,
      isWaking: false,
      hasWorker: () => findLeaseToken(state, firing) !== undefined,
      onOfferChanged: () => this.#announceOffers(workflow),
    }
    this.#workflows.set(firing, workflow)
    return workflow
  }

  #replaceClaims(
    workflow: Workflow,
    wanted: ReadonlyMap<string, StepClaim>,
    rights: JobRights,
  ): ClaimResponse['refusal'] {
    const [table, { now }] = [this.#table, this.#host]
    for (const [tag, { limit, key }] of workflow.claims) {
      const one = wanted.get(tag)
      if (one?.limit.name !== limit.name || one.key !== key) this.#end(workflow, tag)
    }
    let refusal: ClaimResponse['refusal']
    for (const [tag, one] of wanted) {
      const claim = workflow.claims.get(tag)
      if (claim?.phase === 'held') continue
      const message = this.#findRefusal(one, rights, claim === undefined)
      if (message !== undefined) {
        refusal ??= { tag, message }
        if (claim !== undefined) this.#end(workflow, tag)
      } else if (claim === undefined) workflow.claims.set(tag, table.add(workflow, one, now))
      else {
        table.touch(Object.assign(claim, { limit: one.limit, statedAt: now }))
        if (claim.phase === 'parked') table.move(claim, 'waiting')
      }
    }
    return refusal
  }

  #findRefusal({ limit }: StepClaim, rights: JobRights, isNew: boolean): string | undefined {
    const shortage = isNew ? this.#table.findShortage() : undefined
    const formatProblem = this.#host.hasFormatVersion(6) ? undefined : explainNewFormat(limit)
    return shortage ?? formatProblem ?? findLimitDenial(rights, limit)?.message
  }

  /** Returns the tags of the permits when they are durable, or undefined if the run was lost. */
  async #takeOffers(workflow: Workflow): Promise<string[] | undefined> {
    const { group: job, firing, token, sequence } = workflow
    const claims = Array.from(workflow.claims, ([tag, claim]) => {
      if (claim.phase === 'offered') this.#table.move(claim, 'held')
      return { tag, limit: claim.limit, key: claim.key, isHeld: claim.phase === 'held' }
    })
    const content = { job: job.name, firing, token, sequence, statedAt: this.#host.now, claims }
    if ((await this.#host.writer.submit('claim', content)) === 0) return undefined
    return claims.filter(({ isHeld }) => isHeld).map(({ tag }) => tag)
  }

  #end({ claims }: Workflow, tag: string): void {
    this.#table.move(claims.get(tag)!, 'ended')
    claims.delete(tag)
  }

  #announceOffers(workflow: Workflow): void {
    if (!workflow.claims.values().some(({ phase }) => phase === 'offered')) return
    if (workflow.hasWorker()) this.#waits.resolve(workflow.firing, true)
    else if (!workflow.isWaking) {
      workflow.isWaking = true
      // The state may be in the middle of a command.
      queueMicrotask(() => void this.#wake(workflow))
    }
  }

  async #wake(workflow: Workflow): Promise<void> {
    const { state, writer, eviction } = this.#host
    const { group: job, firing } = workflow
    try {
      await eviction.recallById(job, firing)
      if (state.firings.get(firing)?.phase === 'deferred') writer.decide('due', { firing })
    } catch {
      // A row that cannot be read is an incident of its own, and must not hold up the queue.
      for (const claim of workflow.claims.values())
        if (claim.phase === 'offered') this.#table.move(claim, 'parked')
    } finally {
      workflow.isWaking = false
    }
  }
}

function checkClaim({ tag, limit, key }: StepClaim): StepClaim {
  if (tag.length > maxTagLength) throw badOption(`a tag exceeds ${maxTagLength} characters`)
  return { tag, limit: checkLimit(limit), key: checkLimitKey(key) }
}

function outdatedError(): Error {
  return jobError('SETTEE_JOB_CONFLICT', 'the attempt has sent a later list of claims')
}
