/**
 * The application's side of `--embedded.instances takeover`.
 *
 *     works ── asked ─► jobs and messages end ─► transactions end ─► calls are refused ─► resigns
 *       ▲ └─── the lease is lost ─► calls are refused, handlers are aborted ─┐               │
 *       └──────────────────── its node leads again ◄── displaced ◄───────────┴───────────────┘
 *
 * The application is paused and not stopped, because it cannot start twice in one process.
 */
import { bootError, refuseCalls } from '@settee/boot/internal'
import type {
  AppContext,
  InternalModuleInstance,
  ModuleInstance,
  RunningApp,
} from '@settee/boot/internal'
import type { EmbeddedNode } from '@settee/cluster/internal/instances'
import { sleep, systemClock, type Logger } from '@settee/kit/internal'

/** The node is polled, because each rejoin replaces it. */
const pollMs = 50
/** The shares of `--embedded.takeover-limit`. The rest is for aborted handlers, and for the stop. */
const limitShares = { work: 1 / 3, transactions: 1 / 6 } as const

const displacedMessage = 'another instance has taken over the control plane; use that instance'

export class Handover implements ModuleInstance {
  readonly #plane: RunningApp
  readonly #ctx: AppContext
  readonly #log: Logger
  readonly #paused = new Map<InternalModuleInstance, Promise<void>>()
  #isDisplaced = false
  #isStopped = false

  constructor(plane: RunningApp, ctx: AppContext) {
    this.#plane = plane
    this.#ctx = ctx
    this.#log = ctx.log.component('system')
  }

  readonly start = async (): Promise<void> => void this.#run().catch(this.#ctx.fail)

  readonly stop = async (): Promise<void> => void (this.#isStopped = true)

  readonly notReadyReason = (): string | undefined =>
    this.#isDisplaced ? displacedMessage : undefined

  get #node(): EmbeddedNode {
    return this.#plane.context.cluster as EmbeddedNode
  }

  /** A starting application has nothing to pause yet, and a stopping one resigns by itself. */
  get #isOpen(): boolean {
    return this.#ctx.startup.phase === 'running'
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const node = this.#node
      await this.#until(() => !leads(node) || (node.succession!.isRequested && this.#isOpen))
      if (this.#isStopped) return
      if (leads(node)) await this.#finishWork(node)
      this.#isDisplaced = true
      refuseCalls(this.#ctx.controlPlane, bootError('SETTEE_BOOT_DISPLACED', displacedMessage))
      if (leads(node)) node.stepDown('a new instance takes over')
      await Promise.all([this.#pause('work', 0), this.#until(() => !leads(node))])
      await this.#waitForLease()
      if (!this.#isStopped) this.#resume()
    }
  }

  async #finishWork(node: EmbeddedNode): Promise<void> {
    this.#log.info('a new instance has started, so this one finishes its work and hands over')
    for (const stage of ['work', 'transactions'] as const) {
      const limitMs = node.succession!.limitMs * limitShares[stage]
      // Workers keep the limit themselves, and then wait a moment for their aborted handlers.
      // Rollbacks get half as long again, because a branch may wait for a row. The successor ends them.
      const untilMs = stage === 'work' ? Infinity : systemClock.monotonic() + 1.5 * limitMs
      let hasEnded = false
      await Promise.race([
        this.#pause(stage, limitMs),
        this.#until(() => hasEnded || !leads(node) || systemClock.monotonic() >= untilMs),
      ])
      hasEnded = true
      // Requests were served as usual so far. From now on, new transactions are refused.
      this.#isDisplaced = true
    }
  }

  async #pause(stage: keyof typeof limitShares, limitMs: number): Promise<void> {
    const pauses = this.#ctx.modules.map(({ instance }: { instance: InternalModuleInstance }) => {
      if (instance.pausing?.stage !== stage) return undefined
      if (this.#isOpen && !this.#paused.has(instance))
        this.#paused.set(instance, instance.pausing.pause(limitMs))
      return this.#paused.get(instance)
    })
    await Promise.all(pauses.filter((pause) => pause !== undefined))
  }

  async #waitForLease(): Promise<void> {
    const serves = (): boolean =>
      leads(this.#node) && this.#plane.context.modules.every(({ leaderProxy }) => !leaderProxy)
    await this.#until(() => serves() || this.#node.succession!.isIdle)
    if (this.#node.succession!.isIdle) {
      this.#log.error(
        'this instance was replaced long ago and does no work; run only one instance, or use --embedded.instances replicas',
      )
    }
    await this.#until(serves)
  }

  #resume(): void {
    this.#log.warn('no newer instance runs any more, so this one works again')
    refuseCalls(this.#ctx.controlPlane, undefined)
    if (this.#isOpen) for (const { pausing } of this.#paused.keys()) pausing!.resume()
    this.#paused.clear()
    this.#isDisplaced = false
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!this.#isStopped && !isDone()) await sleep(pollMs)
  }
}

/** Also true while the database is unavailable, because nobody can take over then. */
function leads({ journals }: EmbeddedNode): boolean {
  return journals.state === 'open'
}
