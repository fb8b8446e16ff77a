/**
 * The protocol of one node in a shared journal: it follows, claims the lease, and writes. It makes
 * one engine call at a time, and reads the time only through its ports.
 *
 *     follow ── vacant, silent or suspected ─► claim ─► read the rest ─► lead ◄─► in doubt
 *
 * Safety depends only on the fence; time only decides when to try a claim. A leader whose write is
 * in doubt claims the next epoch itself. That fences off its batch in flight, and everything that
 * it then reads is durable, because its confirmed claim comes later in the database's own log.
 * Other reads do not prove durability, so a follower applies a batch only if a later batch exists
 * or the lease marks it as acknowledged.
 */
import { clusterError } from '../errors.ts'
import type { Batch, Engine, Fence, Position, LeaseView } from './engine.ts'
import { isEngineUnavailable, outdated, readBatches, verify } from './reading.ts'
import type { Succession } from './succession.ts'

export interface MemberPorts {
  readonly engine: Engine
  /** Returns the monotonic time in ms. */
  now(): number
  /** Resolves after `durationMs`, or earlier if there is new work. */
  rest(durationMs: number): Promise<void>
  /** Returns the queued records as the batch that follows `mark`; undefined if there are none. */
  seal(mark: Position): Batch | undefined
  /**
   * Whether another node would be a better leader. If so, this node waits one extra lease period
   * before it claims the lease.
   */
  isBehind(): boolean
  /**
   * Called once for each batch, in order, when it is durable. After `onLead` these are the batches
   * from `seal`.
   */
  onBatch(batch: Batch): void
  onLeaseView(view: LeaseView): void
  /**
   * Called after each iteration of the main loop, with the error if the database was unavailable.
   */
  onIteration(failure?: Error): void
  onLead(epoch: number): void
  onRenewed?(): void
}

export interface MemberOptions {
  readonly id: string
  readonly address: string
  /** How long a leader may be silent before another node takes over. */
  readonly leaseMs: number
  /** The journal position of the state that the node has loaded. */
  readonly mark: Position
  /** A batch that the node knew to be durable before its restart, and has just verified. */
  readonly durableBatch: number
  readonly history: number
  /** Returns the time until a follower's next read, at most a quarter of the lease. Default 40. */
  readonly readPollMs?: ((readBytes: number) => number | undefined) | undefined
  /** If set, it decides when to claim, in place of suspicion and `isBehind`. */
  readonly succession?: Succession | undefined
}

export const defaultPollMs = 40
export const beatsPerLease = 5
/**
 * For how many lease periods a node stays suspected of being dead. If this node could not claim the
 * lease in that time, it must not act on the outdated suspicion hours later.
 */
const suspicionLeases = 2

export class Member {
  /** The last batch that was applied. */
  mark: Position
  /** On a leader: the current checkpoint. The next beat replaces it with `nextCheckpoint`. */
  checkpoint = ''
  nextCheckpoint: string | undefined
  /** Makes `run` end when all queued records are written. */
  isLeaving = false
  readonly #ports: MemberPorts
  readonly #options: MemberOptions
  readonly #beatMs: number
  #fence: Fence | undefined
  #inFlight: Batch | undefined
  #suspicion: { readonly id: string; readonly untilMs: number } | undefined
  #isInDoubt = false
  #hasLeft = false
  #leaseValidUntilMs = -Infinity
  #nextBeatMs = -Infinity
  /**
   * The leader's last sign of activity. `#silentMs` is how long this node has seen the value
   * unchanged.
   */
  #leaderActivity = ''
  #silentMs = 0
  #seenAtMs = 0
  #pollMs = 0

  constructor(ports: MemberPorts, options: MemberOptions) {
    this.#ports = ports
    this.#options = options
    this.#beatMs = options.leaseMs / beatsPerLease
    this.mark = options.mark
  }

  /** Whether this node leads and its lease has not expired. */
  get isCurrent(): boolean {
    return this.#fence !== undefined && this.#ports.now() < this.#leaseValidUntilMs
  }

  /** Marks a node as probably dead, so that this node need not wait for its lease to expire. */
  suspect(id: string): void {
    this.#suspicion = { id, untilMs: this.#ports.now() + suspicionLeases * this.#options.leaseMs }
  }

  /** Makes the next renewal due, but leaves half a beat interval after the last one for batches. */
  renewEarly(): void {
    this.#nextBeatMs -= this.#beatMs / 2
  }

  /**
   * Returns a function to call when all parts of a checkpoint are written, which publishes the
   * checkpoint. If a write of the leader was in doubt in the meantime, the function discards the
   * checkpoint: the database may have failed over to a server that has all batches but lacks the
   * parts.
   */
  beginCheckpoint(): (checkpoint: string) => void {
    const fence = this.#fence
    return (checkpoint) => {
      if (this.#fence === fence) this.nextCheckpoint = checkpoint
    }
  }

  /**
   * Resolves when the node has left. Rejects with SETTEE_CLUSTER_OUTDATED, or with an unrecoverable
   * error.
   */
  async run(): Promise<void> {
    while (!this.#hasLeft) {
      let sleepMs = defaultPollMs
      try {
        sleepMs = await (this.#fence === undefined ? this.#follow() : this.#lead(this.#fence))
        this.#ports.onIteration()
      } catch (error) {
        if (!isEngineUnavailable(error)) throw error
        if (this.isLeaving) return
        this.#isInDoubt = true
        this.#leaderActivity = ''
        this.#ports.onIteration(error)
      }
      if (sleepMs > 0) await this.#ports.rest(sleepMs)
    }
  }

  /**
   * Runs one iteration as a follower. Like `#lead`, it returns the delay before the next iteration,
   * in ms.
   */
  async #follow(): Promise<number> {
    if (this.isLeaving) return this.#leave()
    const view = await this.#readLease()
    const readBytes = await this.#catchUp(
      Math.max(view.acknowledged, view.last - 1, this.#options.durableBatch),
    )
    const { id, succession } = this.#options
    if (succession !== undefined && view.leader !== id)
      await succession.follow(this.#ports.engine, view, this.#ports.now())
    if (!this.#mayClaim(view)) return this.#planPoll(readBytes)
    const claimedLease = await this.#claim(view)
    if (claimedLease === undefined) return 0
    await this.#catchUp(claimedLease.last)
    this.#adoptLease(claimedLease)
    succession?.onLead()
    this.#ports.onLead(claimedLease.epoch)
    return 0
  }

  /** However rarely a follower polls, it reads the lease when that expires. */
  #planPoll(readBytes: number): number {
    const { leaseMs, readPollMs } = this.#options
    const untilExpiryMs = Math.max(leaseMs - (this.#silentMs % leaseMs), defaultPollMs)
    return (this.#pollMs = Math.min(readPollMs?.(readBytes) ?? defaultPollMs, untilExpiryMs))
  }

  #mayClaim(view: LeaseView): boolean {
    const { leader } = view
    const { id, leaseMs, succession } = this.#options
    // This node's own claim succeeded, but the response was lost.
    if (leader === id) return true
    if (succession !== undefined) return succession.mayClaim(view, this.#silentMs)
    const isSuspect = leader === this.#suspicion?.id && this.#ports.now() < this.#suspicion.untilMs
    const claimDelayMs = leader === '' || isSuspect ? 0 : leaseMs
    return this.#silentMs >= claimDelayMs + (this.#ports.isBehind() ? leaseMs : 0)
  }

  async #lead(fence: Fence): Promise<number> {
    const { engine } = this.#ports
    const untilBeatMs = this.#nextBeatMs - this.#ports.now()
    if (this.#isInDoubt) await this.#reclaimLease()
    else if (untilBeatMs <= 0) await this.#beat(fence)
    else if ((this.#inFlight ??= this.#ports.seal(this.mark)) !== undefined) {
      if (await engine.append(fence, this.#inFlight)) this.#apply(this.#inFlight)
      else this.#isInDoubt = true
    } else if (this.isLeaving) {
      this.#leave()
      await engine.resign(fence)
    } else return untilBeatMs
    return 0
  }

  #leave(): number {
    this.#hasLeft = true
    this.#fence = undefined
    return 0
  }

  async #beat(fence: Fence): Promise<void> {
    const sentMs = this.#ports.now()
    const checkpoint = this.nextCheckpoint ?? this.checkpoint
    this.#isInDoubt = !(await this.#ports.engine.beat(fence, this.mark.number, checkpoint))
    if (this.#isInDoubt) return
    this.checkpoint = checkpoint
    this.#renew(sentMs)
    this.#ports.onRenewed?.()
    const { succession } = this.#options
    if (succession === undefined) return
    succession.readNotes(await this.#ports.engine.readLease(this.mark.number))
    this.#nextBeatMs = this.#ports.now() + this.#beatMs
  }

  async #reclaimLease(): Promise<void> {
    const view = await this.#readLease()
    if (view.leader !== this.#options.id) throw outdated('another node has taken the lead')
    const claimedLease = await this.#claim(view)
    if (claimedLease === undefined) return
    this.#adoptLease(claimedLease)
    // No other node has written since this node became the leader, so the new batch is the one that
    // was in flight.
    if (claimedLease.last > this.mark.number) this.#apply(this.#inFlight)
  }

  /**
   * Claims the lease and returns it with the new epoch. Returns undefined if another node claimed
   * the lease first, or immediately afterwards.
   */
  async #claim(observedLease: LeaseView): Promise<LeaseView | undefined> {
    const { id, address } = this.#options
    const sentMs = this.#ports.now()
    if (!(await this.#ports.engine.claim(observedLease, id, address))) return undefined
    const view = await this.#readLease()
    if (view.leader !== id) return undefined
    this.#renew(sentMs)
    return view
  }

  #adoptLease(claimedLease: LeaseView): void {
    this.#fence = claimedLease
    this.#isInDoubt = false
    this.checkpoint = claimedLease.checkpoint
    this.nextCheckpoint = undefined
  }

  #renew(sentMs: number): void {
    // One beat interval is the safety margin for clock drift.
    this.#leaseValidUntilMs = sentMs + this.#options.leaseMs - this.#beatMs
    // The next beat is scheduled from now, not from `sentMs`. Otherwise, with a slow database, the
    // beats would leave no time for batches.
    this.#nextBeatMs = this.#ports.now() + this.#beatMs
  }

  async #readLease(): Promise<LeaseView> {
    const { history } = this.#options
    const view = await verify(this.#ports.engine, { ...this.mark, history })
    if (view.history !== history) throw outdated('a loss of commits was accepted')
    this.#trackLeaderActivity(`${view.epoch} ${view.beat} ${view.last}`)
    this.#ports.onLeaseView(view)
    return view
  }

  #trackLeaderActivity(activity: string): void {
    const nowMs = this.#ports.now()
    // A long gap between two reads counts as only one beat or poll interval, because the database
    // may have been paused, and then the leader could not renew its lease.
    const gapMs = Math.min(nowMs - this.#seenAtMs, Math.max(this.#beatMs, this.#pollMs))
    this.#silentMs = activity === this.#leaderActivity ? this.#silentMs + gapMs : 0
    this.#leaderActivity = activity
    this.#seenAtMs = nowMs
  }

  /** Returns the size of the batches that it has read. */
  async #catchUp(last: number): Promise<number> {
    let readBytes = 0
    await readBatches(this.#ports.engine, this.mark, last, (batch) => {
      readBytes += batch.bytes.length
      this.#apply(batch)
    })
    return readBytes
  }

  #apply(batch: Batch | undefined): void {
    if (batch === undefined) {
      throw clusterError('SETTEE_CLUSTER_CORRUPT', 'the journal has a batch that no leader wrote')
    }
    this.#inFlight = undefined
    this.mark = { number: batch.number, sum: batch.sum }
    this.#ports.onBatch(batch)
  }
}
