/** Gets and returns the permits for the steps of one attempt; see the scheduler's protocol/permits.ts. */
import type { Problem } from '@settee/durable/internal/core'
import type { AttemptChannel, HistoryStore } from '@settee/durable/internal/runner'
import { isSetteeError } from '@settee/kit/internal'
import { maxStepClaims, type PermitApi } from '@settee/scheduler/internal/histories'
import type { LimitedStep } from '../core/limited-steps.ts'
import type { Limits } from '../core/limits.ts'
import { messageCatalog } from '../message-catalog.ts'
import type { Instance } from './instance.ts'

export interface ClaimOptions {
  /** Only a workflow that uses a limit needs these requests. */
  readonly link: AttemptChannel['link'] & Partial<PermitApi>
  readonly limits: Limits
  readonly isDraining: () => boolean
}

const failurePauseMs = 500
const refusalPauseMs = 5000

export class StepClaims {
  /** Why the control plane refuses a claim. */
  problem: Problem | undefined
  /** When to claim again after a failure or refusal. */
  retryAt = Infinity
  /** Whether the wait for an offer has ended. */
  hasNews = false
  readonly #options: ClaimOptions
  readonly #channel: AttemptChannel
  readonly #instance: Instance
  /** By `step`. */
  readonly #running = new Map<string, LimitedStep>()
  /** The tags of the last request, and those of them that have a permit. */
  #sent: ReadonlySet<string> = new Set()
  #granted: ReadonlySet<string> = new Set()
  #sequence = 0
  #hasOffer = false
  #isListening = false
  #hasWithheld = false

  constructor(options: ClaimOptions, channel: AttemptChannel, instance: Instance) {
    this.#options = options
    this.#channel = channel
    this.#instance = instance
  }

  /** When a suspended workflow must wake, because the control plane may not know what it waits for. */
  get wakeAt(): number {
    if (this.#hasWithheld) return this.#channel.confirmedAt
    // The pause after a refusal grows, like that of any workflow that is stuck.
    return this.problem === undefined ? this.retryAt : Infinity
  }

  /**
   * Starts the steps that have a permit, and makes at most one request. Returns true if it has, and
   * the caller must advance the instance and call this again.
   */
  async settle(store: HistoryStore): Promise<boolean> {
    const { unsaved, history, running } = this.#instance
    this.hasNews = false
    const waiting = this.#startGranted()
    const claims = [...this.#running.values(), ...waiting].slice(0, maxStepClaims)
    const isSent =
      claims.length === this.#sent.size && claims.every(({ tag }) => this.#sent.has(tag))
    if (isSent && !this.#hasOffer && this.retryAt > this.#channel.confirmedAt) {
      if (running.size > 0 && waiting.length > 0) void this.#listen()
      return false
    }
    // An outcome is durable before its permit is passed on. The last entries need the last checkpoint.
    if (!unsaved.isEmpty && history.finish === undefined) await store.save()
    else await this.#claim(claims)
    return true
  }

  /** Returns the steps that still wait, as far as the workflow could run them. */
  #startGranted(): LimitedStep[] {
    const { steps, running, isMismatched } = this.#instance
    const { maxRunningSteps } = this.#options.limits
    // A step that a stop has aborted may still be running, so these permits end with the attempt.
    if (!this.#options.isDraining())
      for (const step of this.#running.keys()) if (!running.has(step)) this.#running.delete(step)
    if (isMismatched) return []
    const waiting = steps.listLimited(maxRunningSteps - running.size)
    this.#hasWithheld = waiting.length > 0 && this.#options.isDraining()
    if (this.#hasWithheld) return []
    for (const one of waiting) {
      if (!this.#granted.has(one.tag) || running.size >= maxRunningSteps) continue
      this.#running.set(one.step, one)
      steps.start(one.operation, one.step)
    }
    return steps.listLimited(maxRunningSteps - running.size)
  }

  async #claim(steps: readonly LimitedStep[]): Promise<void> {
    const { attempt } = this.#channel
    const claims = steps.map(({ tag, limit, key }) => ({ tag, limit, key }))
    const request = { token: attempt.start.token, sequence: ++this.#sequence, claims }
    this.#sent = new Set(claims.map(({ tag }) => tag))
    this.#granted = new Set()
    this.#hasOffer = false
    this.problem = undefined
    this.retryAt = Infinity
    try {
      const response = await this.#options.link.claim!(request)
      if (response === undefined) attempt.stop('lost')
      const { granted, refusal } = response ?? {}
      this.#granted = new Set(granted)
      if (refusal)
        this.#refuse(
          steps.find(({ tag }) => tag === refusal.tag)!,
          refusal.message,
        )
    } catch (error) {
      if (!isSetteeError(error)) throw error
      if (error.retryable || error.code === 'SETTEE_JOB_CLOSED') this.#pause(failurePauseMs)
      else if (steps.length > 0) this.#refuse(steps.at(-1)!, error.message)
    }
    if (attempt.stopReason !== undefined) throw attempt.stopReason
  }

  #refuse({ step, limit }: LimitedStep, why: string): void {
    const message = messageCatalog.format('workflow.limitRefused', {
      key: step,
      limit: limit.name,
      error: why,
    })
    const cause = `limit ${limit.name}`
    this.problem = { key: step, kind: 'step', cause, message, awaitsNewCode: true }
    this.#pause(refusalPauseMs)
  }

  #pause(ms: number): void {
    this.retryAt = this.#channel.now + ms
  }

  async #listen(): Promise<void> {
    if (this.#isListening || this.retryAt < Infinity) return
    this.#isListening = true
    const { token } = this.#channel.attempt.start
    const hasOffer = await this.#options.link.awaitOffer!(token).catch(() => undefined)
    if (hasOffer === undefined) this.#pause(failurePauseMs)
    else this.#hasOffer ||= hasOffer
    this.#isListening = false
    this.hasNews = true
    this.#channel.wake()
  }
}
