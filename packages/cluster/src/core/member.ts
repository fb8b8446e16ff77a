/**
 * One node's part in a shared journal: follows, takes the lease, writes. It makes one call of the
 * engine at a time, and has time only from its owner.
 *
 *     follow ── vacant, silent or suspected ─► claim ─► read the rest ─► lead ◄─► in doubt
 *
 * Safety rests on the fence alone; time only says when to try. In doubt a leader claims the next
 * epoch itself: that shuts out its batch in flight, and what it then reads is durable, because its
 * confirmed claim lies behind that in the database's own log. Any other read proves nothing: so a
 * follower applies a batch only when there is a later one, or the lease calls it acknowledged.
 */
import { clusterError } from '../errors.ts'
import type { Batch, Engine, Fence, Mark, Sight } from './engine.ts'
import { isEngineAway, outdated, readBatches, verify } from './reading.ts'

export interface MemberPorts {
  readonly engine: Engine
  /** Monotonic ms. */
  now(): number
  /** Resolves after that time, or earlier when there is news. */
  rest(durationMs: number): Promise<void>
  /** What waits to be written, as the batch behind `mark`. */
  seal(mark: Mark): Batch | undefined
  /** Whether another node would be the better leader: then this one lets it have a lease's time. */
  isBehind(): boolean
  /** Each one once, in order, when it is durable; after `onLead` they are those of `seal`. */
  onBatch(batch: Batch): void
  onSight(sight: Sight): void
  /** After each turn; `trouble` when the engine was away in it. */
  onTurn(trouble?: Error): void
  onLead(epoch: number): void
}

export interface MemberOptions {
  readonly id: string
  readonly address: string
  /** Silence of a leader after which another takes over. */
  readonly leaseMs: number
  /** Of the state that the node has. */
  readonly mark: Mark
  /** A batch that the node has seen durable in an earlier life, and has just found again. */
  readonly witnessed: number
  readonly history: number
}

const pollMs = 40
const beatsPerLease = 5
/** How long a suspicion lasts: a node that could not act on it must not do so hours later. */
const suspicionLeases = 2

export class Member {
  /** The last batch that was applied. */
  mark: Mark
  /** Of a leader: the checkpoint in force, and the one that the next beat brings into force. */
  checkpoint = ''
  nextCheckpoint: string | undefined
  /** Makes `run` end, when all is written that waits. */
  isLeaving = false
  readonly #ports: MemberPorts
  readonly #options: MemberOptions
  readonly #beatMs: number
  #fence: Fence | undefined
  #inFlight: Batch | undefined
  #suspicion: { readonly id: string; readonly untilMs: number } | undefined
  #isInDoubt = false
  #hasLeft = false
  #currentUntilMs = -Infinity
  #nextBeatMs = -Infinity
  /** What has last shown that the leader lives, and for how long it has been seen unchanged. */
  #pulse = ''
  #silentMs = 0
  #seenAtMs = 0

  constructor(ports: MemberPorts, options: MemberOptions) {
    this.#ports = ports
    this.#options = options
    this.#beatMs = options.leaseMs / beatsPerLease
    this.mark = options.mark
  }

  /** Whether it leads and no other can have taken over for its silence. */
  get isCurrent(): boolean {
    return this.#fence !== undefined && this.#ports.now() < this.#currentUntilMs
  }

  /** That node seems dead, so that its lease need not be waited for. */
  suspect(id: string): void {
    this.#suspicion = { id, untilMs: this.#ports.now() + suspicionLeases * this.#options.leaseMs }
  }

  /**
   * Gives what takes the checkpoint when its parts are written. A doubt in between voids it: the
   * database may be another one by then, which has all batches and lacks the parts.
   */
  beginCheckpoint(): (checkpoint: string) => void {
    const fence = this.#fence
    return (checkpoint) => {
      if (this.#fence === fence) this.nextCheckpoint = checkpoint
    }
  }

  /** Resolves when it has left. Rejects with SETTEE_CLUSTER_OUTDATED, or with what cannot be mended. */
  async run(): Promise<void> {
    while (!this.#hasLeft) {
      let restMs = pollMs
      try {
        restMs = await (this.#fence === undefined ? this.#follow() : this.#lead(this.#fence))
        this.#ports.onTurn()
      } catch (error) {
        if (!isEngineAway(error)) throw error
        if (this.isLeaving) return
        this.#isInDoubt = true
        this.#pulse = ''
        this.#ports.onTurn(error)
      }
      if (restMs > 0) await this.#ports.rest(restMs)
    }
  }

  /** Like `#lead` one turn, which says how long to rest. */
  async #follow(): Promise<number> {
    if (this.isLeaving) return this.#leave()
    const sight = await this.#look()
    await this.#catchUp(Math.max(sight.acknowledged, sight.last - 1, this.#options.witnessed))
    if (!this.#mayClaim(sight)) return pollMs
    const won = await this.#claim(sight)
    if (won === undefined) return 0
    await this.#catchUp(won.last)
    this.#enter(won)
    this.#ports.onLead(won.epoch)
    return 0
  }

  #mayClaim({ leader }: Sight): boolean {
    const { id, leaseMs } = this.#options
    // Its own claim, whose answer was lost.
    if (leader === id) return true
    const isSuspect = leader === this.#suspicion?.id && this.#ports.now() < this.#suspicion.untilMs
    const patienceMs = leader === '' || isSuspect ? 0 : leaseMs
    return this.#silentMs >= patienceMs + (this.#ports.isBehind() ? leaseMs : 0)
  }

  async #lead(fence: Fence): Promise<number> {
    const { engine } = this.#ports
    const untilBeatMs = this.#nextBeatMs - this.#ports.now()
    if (this.#isInDoubt) await this.#regain()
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
  }

  async #regain(): Promise<void> {
    const sight = await this.#look()
    if (sight.leader !== this.#options.id) throw outdated('another node has taken the lead')
    const won = await this.#claim(sight)
    if (won === undefined) return
    this.#enter(won)
    // Nobody else has written since this node leads.
    if (won.last > this.mark.number) this.#apply(this.#inFlight)
  }

  /** What is there under the new epoch; undefined when another node has come first, or since. */
  async #claim(seen: Sight): Promise<Sight | undefined> {
    const { id, address } = this.#options
    const sentMs = this.#ports.now()
    if (!(await this.#ports.engine.claim(seen, id, address))) return undefined
    const sight = await this.#look()
    if (sight.leader !== id) return undefined
    this.#renew(sentMs)
    return sight
  }

  #enter(won: Sight): void {
    this.#fence = won
    this.#isInDoubt = false
    this.checkpoint = won.checkpoint
    this.nextCheckpoint = undefined
  }

  #renew(sentMs: number): void {
    // A beat's time is left over for clocks that run at different speeds.
    this.#currentUntilMs = sentMs + this.#options.leaseMs - this.#beatMs
    // From now, or beats of a slow database would leave no turn to batches.
    this.#nextBeatMs = this.#ports.now() + this.#beatMs
  }

  async #look(): Promise<Sight> {
    const { history } = this.#options
    const sight = await verify(this.#ports.engine, { ...this.mark, history })
    if (sight.history !== history) throw outdated('a loss of commits was accepted')
    this.#listen(`${sight.epoch} ${sight.beat} ${sight.last}`)
    this.#ports.onSight(sight)
    return sight
  }

  #listen(pulse: string): void {
    const nowMs = this.#ports.now()
    // A long gap may be a pause of the database, in which no leader could have beaten.
    const gapMs = Math.min(nowMs - this.#seenAtMs, this.#beatMs)
    this.#silentMs = pulse === this.#pulse ? this.#silentMs + gapMs : 0
    this.#pulse = pulse
    this.#seenAtMs = nowMs
  }

  #catchUp(last: number): Promise<void> {
    return readBatches(this.#ports.engine, this.mark, last, (batch) => this.#apply(batch))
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
