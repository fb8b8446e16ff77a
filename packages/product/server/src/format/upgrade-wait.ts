/** On the leader: counts the time for which all nodes have run the new release. */
import type { AppContext } from '@settee/boot/internal'
import { countRunningNodes, findObstacles, type Obstacle } from './obstacles.ts'
import { readProgress, writeProgress, type Progress } from './progress.ts'

/** The time is stored in this many steps, so a crash loses at most one of them. */
const stepCount = 100
/** A stop stores the time only if at least this much is new, in ms. */
const minStoredMs = 60_000

export class UpgradeWait {
  readonly #ctx: AppContext
  readonly #waitMs: number
  /** Followers count too, because only they run while the leader is of the previous release. */
  #nodeCount = 1
  #upgradedMs = 0
  #stored: Progress | undefined
  #countedAtMs = 0

  constructor(ctx: AppContext, waitMs: number) {
    this.#ctx = ctx
    this.#waitMs = waitMs
    // The instances of an application come and go, so their number means nothing.
    if (ctx.settings.values['instances'] !== undefined) return
    ctx.cluster?.onChange(() => {
      this.#nodeCount = Math.max(this.#nodeCount, countRunningNodes(ctx.cluster!.peers))
    })
  }

  get obstacles(): readonly Obstacle[] {
    const { peers = [], memberCount } = this.#ctx.cluster ?? {}
    const nodeCount = Math.max(this.#nodeCount, this.#load().nodeCount)
    return findObstacles(peers, memberCount ?? nodeCount)
  }

  get remainingMs(): number {
    this.#load()
    return Math.max(this.#waitMs - Math.floor(this.#upgradedMs), 0)
  }

  /**
   * Adds the time since the last call. It stands still while a node is down, and begins again when
   * an old node runs.
   *
   * @param maxMs limits the added time, because nothing is known about a pause of this process.
   */
  async count(maxMs: number): Promise<void> {
    const { obstacles } = this
    const nowMs = this.#ctx.clock.monotonic()
    if (obstacles.length === 0) this.#upgradedMs += Math.min(nowMs - this.#countedAtMs, maxMs)
    else if (obstacles.some(({ kind }) => kind === 'old')) this.#upgradedMs = 0
    this.#countedAtMs = nowMs
    await this.#store(this.#waitMs / stepCount)
  }

  async stop(): Promise<void> {
    if (this.#stored !== undefined) await this.#store(minStoredMs)
  }

  /** Reads what earlier leaders have stored, once. */
  #load(): Progress {
    if (this.#stored !== undefined) return this.#stored
    this.#stored = readProgress(this.#ctx)
    this.#upgradedMs = this.#stored.upgradedMs
    this.#countedAtMs = this.#ctx.clock.monotonic()
    return this.#stored
  }

  async #store(minGainMs: number): Promise<void> {
    const stored = this.#load()
    const upgradedMs = Math.floor(this.#upgradedMs)
    const nodeCount = Math.max(this.#nodeCount, stored.nodeCount)
    const gainMs = upgradedMs - stored.upgradedMs
    if (gainMs >= 0 && gainMs < minGainMs && nodeCount === stored.nodeCount) return
    await writeProgress(this.#ctx, { upgradedMs, nodeCount })
    this.#stored = { upgradedMs, nodeCount }
  }
}
