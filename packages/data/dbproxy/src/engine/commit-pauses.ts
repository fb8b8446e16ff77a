/**
 * The engine's side of the coordinator's commit pauses. During a pause, no transaction of the rule
 * set has committed on only some of its shards.
 */
import { messageOf } from '@settee/kit/internal'
import type { InternalResourceHost, SnapshotPort } from '@settee/tx/internal/resource'
import type { CompiledRules } from '../core/layout.ts'
import { dbproxyError, refuse, rolledBack } from '../errors.ts'
import type { EngineOptions } from './options.ts'

/** Ends the caller's part in a pause. Resolves with whether the pause has lasted; never rejects. */
export type Resume = () => Promise<boolean>

export interface PauseOptions {
  /** Longest wait for a transaction that is being committed, in ms. Default 5,000. */
  readonly waitMs?: number
  /** Longest delay of commits, in ms. Only pauses with the default, 1,000, are shared. */
  readonly holdMs?: number
}

interface SharedPause {
  readonly granted: Promise<string>
  readonly hasLasted: PromiseWithResolvers<boolean>
  userCount: number
}

const hint = '/* settee:per-shard */'
const weakerRead = `or put ${hint} into the statement if it may see a transaction in part`

/** Whether a statement, or the BEGIN of a transaction, asks to do without a common snapshot. */
export function asksPerShard(text: string): boolean {
  return /\/\*\s*settee:\s*per-shard\s*\*\//i.test(text)
}

export class CommitPauses {
  readonly #rules: CompiledRules
  readonly #port: SnapshotPort | undefined
  readonly #connectTimeoutMs: number
  /** The requests without a response, by their shards and wait. Further readers share them. */
  readonly #pending = new Map<string, SharedPause>()

  constructor(rules: CompiledRules, tx: EngineOptions<object>['tx'], connectTimeoutMs: number) {
    this.#rules = rules
    this.#port = (tx?.resources as InternalResourceHost | undefined)?.snapshots
    this.#connectTimeoutMs = connectTimeoutMs
  }

  /** False if a request is known to fail or to wait for a connection. */
  get isAvailable(): boolean {
    return this.#port?.isUnreachable === false
  }

  /** @throws SETTEE_DBPROXY_REFUSED, SETTEE_DBPROXY_UNAVAILABLE, SETTEE_DBPROXY_ROLLED_BACK. */
  async pause(shards: readonly number[], options: PauseOptions = {}): Promise<Resume> {
    const key = `${shards.join()} ${options.waitMs}`
    let pause = options.holdMs === undefined ? this.#pending.get(key) : undefined
    if (pause === undefined) {
      const granted = this.#request(shards, options)
      pause = { granted, hasLasted: Promise.withResolvers(), userCount: 0 }
      if (options.holdMs === undefined) this.#pending.set(key, pause)
    }
    const shared = pause
    shared.userCount++
    const pauseId = await shared.granted.finally(() => {
      if (this.#pending.get(key) === shared) this.#pending.delete(key)
    })
    let hasResumed = false
    return () => {
      if (!hasResumed && --shared.userCount === 0) shared.hasLasted.resolve(this.#resume(pauseId))
      hasResumed = true
      return shared.hasLasted.promise
    }
  }

  /**
   * Whether no transaction has committed on several shards since `sinceMs` of `performance.now()`.
   * @throws SETTEE_DBPROXY_REFUSED, SETTEE_DBPROXY_UNAVAILABLE.
   */
  async isIdleSince(sinceMs: number): Promise<boolean> {
    const request = { kind: 'idle', ruleSet: this.#rules.name } as const
    const { idleMs = 0 } = await this.#send(request, this.#connectTimeoutMs)
    return idleMs >= performance.now() - sinceMs
  }

  async #request(shards: readonly number[], options: PauseOptions): Promise<string> {
    const { waitMs = Math.min(5000, this.#connectTimeoutMs / 2), holdMs = 1000 } = options
    const names = shards.map((shard) => this.#rules.shards[shard]!)
    const { pauseId, blockingXid } = await this.#send(
      { kind: 'pause', ruleSet: this.#rules.name, shards: names, waitMs, holdMs },
      options.waitMs === undefined ? this.#connectTimeoutMs : 2 * waitMs,
    )
    if (pauseId !== undefined) return pauseId
    throw rolledBack(
      blockingXid === undefined
        ? `its read got no common snapshot of the shards within ${waitMs} ms`
        : `its read would see only a part of ${blockingXid}, which has not ended on all its shards`,
    )
  }

  async #resume(pauseId: string): Promise<boolean> {
    const request = { kind: 'resume', ruleSet: this.#rules.name, pauseId } as const
    const response = await this.#send(request, this.#connectTimeoutMs).catch(() => undefined)
    return response?.pauseId === pauseId
  }

  async #send(
    ...request: Parameters<SnapshotPort['send']>
  ): Promise<NonNullable<Awaited<ReturnType<SnapshotPort['send']>>>> {
    const need = 'a read across shards needs the coordinator for a common snapshot'
    if (this.#port === undefined)
      throw refuse(0, need, `pass the option tx to sharded(), ${weakerRead}`)
    const response = await this.#port.send(...request).catch((cause: unknown) => {
      const message = `${need}, but ${messageOf(cause)}; fix that, ${weakerRead}`
      throw dbproxyError('SETTEE_DBPROXY_UNAVAILABLE', message, { cause })
    })
    if (response !== undefined) return response
    throw refuse(0, need, `upgrade the control plane to Settee 0.5.0, ${weakerRead}`)
  }
}
