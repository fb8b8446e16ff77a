/**
 * Presents all partitions to a worker as one scheduler. It runs in the worker's process, or on a
 * node for a worker that does not know partitions.
 *
 * A partition is polled only when the worker polls, and with the runs that the worker has just
 * listed. So a poll remains the worker's heartbeat, and any response may still be lost.
 */
import { backoffMs, isSetteeError, type Clock, type Random, type Timer } from '@settee/kit/internal'
import { partitionOfToken, type PartitionMap } from '../../protocol/partition-map.ts'
import type { ShareApi, ShareAssignments, SharePoll } from '../../protocol/partitions.ts'
import { pollWaitMs, type Ticket } from '../../protocol/worker-api.ts'
import type { Assignments, HeldRuns, Profile, Report, Stop } from '../../protocol/worker-api.ts'
import { buildSharePolls } from './share-polls.ts'
import { WorkerSlots } from './worker-slots.ts'

export interface MultiplexerOptions {
  readonly clock: Clock
  readonly random: Random
  readonly shares: ShareApi
  readonly readMap: () => PartitionMap
}

/** The worker's connection to one partition. It is replaced to discard a request in flight. */
class Share {
  /** Undefined until the partition has confirmed a join. */
  joinId: number | undefined
  isBusy = false
  failures = 0
  retryAtMs = -Infinity
  /** The runs that have ended since the poll was sent, which its response may still list. */
  readonly endedTokens = new Set<number>()
}

interface OpenPoll extends Omit<PromiseWithResolvers<Assignments>, 'promise'> {
  readonly untilMs: number
}

const backoff = { minMs: 50, maxMs: 500 }
const tickMs = 100
const noAssignments: Assignments = { isUnknown: false, starts: [], stops: [] }

export class WorkerMultiplexer {
  readonly #options: MultiplexerOptions
  readonly #slots = new WorkerSlots()
  /** The stops that the worker has yet to get, by token. */
  readonly #stops = new Map<number, Stop>()
  /** The tokens that the worker still lists, although their runs take no slot. */
  #endedTokens = new Set<number>()
  readonly #tickets: Ticket[] = []
  #shares: Share[] = []
  #profile: Profile | undefined
  #joinedMs = 0
  #joinCount = 0
  /** The number of the join that has set the profile. */
  #profileNumber = 0
  #poll: OpenPoll | undefined
  #timer: Timer | undefined
  #tickAtMs = 0
  #isDraining = false
  #eagerCount = 0

  constructor(options: MultiplexerOptions) {
    this.#options = options
  }

  /** Only partition 0 takes declarations. The others are joined at the next poll. */
  async join(profile: Profile): Promise<readonly string[]> {
    const { clock, random, shares } = this.#options
    const sentMs = clock.monotonic()
    const number = ++this.#joinCount
    const joinId = random.u32()
    const refusals = await shares.join({ partition: 0, joinId, profile })
    // The response to a later join has overtaken this one.
    if (number < this.#profileNumber) return refusals
    this.#profileNumber = number
    this.#profile = profile
    this.#joinedMs = sentMs
    this.#slots.setProfile(profile)
    this.#shares = [Object.assign(new Share(), { joinId })]
    this.#scheduleTick(clock.monotonic())
    return refusals
  }

  poll(held: HeldRuns): Promise<Assignments> {
    if (this.#profile === undefined) return Promise.resolve({ ...noAssignments, isUnknown: true })
    const { clock } = this.#options
    const { promise, resolve, reject } = Promise.withResolvers<Assignments>()
    const nowMs = clock.monotonic()
    this.#respond(noAssignments)
    this.#poll = { resolve, reject, untilMs: nowMs + pollWaitMs }
    this.#noteHeld(held, nowMs)
    this.#pollShares(held, nowMs)
    this.#deliver()
    this.#scheduleTick(nowMs)
    return promise
  }

  /** Frees the slots of the runs that have ended. */
  noteReport({ outcomes }: Report): void {
    if (this.#profile === undefined) return
    const map = this.#options.readMap()
    for (const { token } of outcomes) {
      this.#slots.running.delete(token)
      this.#slots.waiting.delete(token)
      this.#endedTokens.add(token)
      const share = this.#shares[partitionOfToken(map, token)]
      if (share?.isBusy) share.endedTokens.add(token)
    }
    this.#deliver()
  }

  /**
   * Takes a slot for an eager start. Returns undefined if none is free, and otherwise a function to
   * call with the token of the grant, or without one.
   */
  reserve(handler: string): ((token?: number) => void) | undefined {
    if (this.#profile === undefined) return () => {}
    const { running } = this.#slots
    const slot = { handler, isolation: 'none', sinceMs: this.#options.clock.monotonic() } as const
    if (!this.#slots.hasRoom(handler, slot.sinceMs)) return undefined
    const key = -++this.#eagerCount
    running.set(key, { ...slot })
    return (token) => {
      running.delete(key)
      if (token !== undefined && !this.#endedTokens.has(token)) running.set(token, { ...slot })
      if (token !== undefined) this.#slots.waiting.delete(token)
    }
  }

  /** Forgets the worker. If it polls again, it is told to join. */
  reset(): void {
    if (this.#profile === undefined) return
    this.#respond(noAssignments)
    this.#timer?.cancel()
    this.#profile = this.#timer = undefined
    this.#shares = []
    this.#slots.waiting.clear()
    this.#stops.clear()
  }

  #noteHeld({ running, ending, isDraining }: HeldRuns, sinceMs: number): void {
    const slots = this.#slots
    const held = new Set(running)
    for (const token of ending) held.add(token)
    this.#endedTokens = this.#endedTokens.intersection(held)
    for (const token of slots.running.keys())
      if (token > 0 && !held.has(token)) slots.running.delete(token)
    for (const token of held) {
      slots.waiting.delete(token)
      if (!slots.running.has(token) && !this.#endedTokens.has(token))
        slots.running.set(token, { handler: undefined, isolation: 'none', sinceMs })
    }
    if (isDraining === this.#isDraining) return
    this.#isDraining = isDraining
    this.#shares = this.#shares.map(({ joinId }) => Object.assign(new Share(), { joinId }))
  }

  #pollShares(held: HeldRuns, nowMs: number): void {
    const map = this.#options.readMap()
    const due: number[] = []
    for (let partition = 0; partition < map.count; partition++) {
      const share = (this.#shares[partition] ??= new Share())
      if (!share.isBusy && nowMs >= share.retryAtMs) due.push(partition)
    }
    if (due.length === 0) return
    const runs = { held, slots: this.#slots, stops: this.#stops }
    for (const request of buildSharePolls(map, due, runs))
      void this.#pollShare(this.#shares[request.partition]!, request)
  }

  async #pollShare(share: Share, request: Omit<SharePoll, 'joinId'>): Promise<void> {
    const { shares, clock, random } = this.#options
    const { partition } = request
    share.isBusy = true
    share.endedTokens.clear()
    let failure: unknown
    try {
      if (share.joinId !== undefined) {
        const response = await shares.poll({ ...request, joinId: share.joinId })
        if (this.#shares[partition] === share) this.#accept(share, response)
      } else {
        const ageMs = this.#profile!.ageMs + Math.floor(clock.monotonic() - this.#joinedMs)
        const joinId = random.u32()
        await shares.join({ partition, joinId, profile: { ...this.#profile!, ageMs } })
        share.joinId = joinId
      }
      share.failures = 0
    } catch (error) {
      share.retryAtMs = clock.monotonic() + backoffMs(++share.failures, backoff, random)
      failure = error
    }
    share.isBusy = false
    if (this.#shares[partition] !== share) return
    // The worker reports a refusal. Otherwise it polls again, with a current list of its runs.
    if (failure !== undefined && !isOutage(failure)) this.#takePoll()?.reject(failure)
    this.#deliver()
    this.#respond(noAssignments)
  }

  #accept(share: Share, { assignments, suspects, names }: ShareAssignments): void {
    const { running, waiting } = this.#slots
    const sinceMs = this.#options.clock.monotonic()
    if (assignments.isUnknown) share.joinId = undefined
    if (assignments.tickets !== undefined) this.#tickets.push(...assignments.tickets)
    for (const { token, handler } of names)
      if (running.has(token)) running.get(token)!.handler = handler
    for (const stop of assignments.stops) {
      waiting.delete(stop.token)
      if (!share.endedTokens.has(stop.token)) this.#stops.set(stop.token, stop)
    }
    for (const start of assignments.starts) {
      const { token, handler } = start
      if (running.has(token) || share.endedTokens.has(token) || this.#stops.has(token)) continue
      const isolation = suspects.find((one) => one.token === token)?.isolation ?? 'none'
      waiting.set(token, { start, handler, isolation, sinceMs })
    }
  }

  /** For a stop of a run that it does not have, the worker reports that the run is released. */
  #deliver(): void {
    if (this.#poll === undefined) return
    const { waiting } = this.#slots
    const { starts, returned } = this.#isDraining
      ? { starts: [], returned: [...waiting.keys()] }
      : this.#slots.take(this.#options.clock.monotonic())
    for (const { token, isDecision } of starts) if (isDecision) this.#endedTokens.add(token)
    for (const token of returned) {
      waiting.delete(token)
      this.#stops.set(token, { token, why: 'lost' })
    }
    if (starts.length + this.#stops.size + this.#tickets.length === 0) return
    const stops = [...this.#stops.values()]
    this.#stops.clear()
    const tickets = this.#tickets.length > 0 && { tickets: this.#tickets.splice(0) }
    this.#respond({ isUnknown: false, starts, stops, ...tickets })
  }

  readonly #tick = (): void => {
    const { clock, readMap } = this.#options
    const nowMs = clock.monotonic()
    this.#timer = undefined
    this.#deliver()
    const hasIdleShare =
      this.#shares.length < readMap().count ||
      this.#shares.some((share) => !share.isBusy && nowMs >= share.retryAtMs)
    if (hasIdleShare || nowMs >= (this.#poll?.untilMs ?? 0)) this.#respond(noAssignments)
    this.#scheduleTick(nowMs)
  }

  /** While all partitions are polled and no run waits, only the end of the poll needs a timer. */
  #scheduleTick(nowMs: number): void {
    if (this.#poll === undefined) return
    const isQuiet = this.#slots.waiting.size === 0 && this.#shares.every(({ isBusy }) => isBusy)
    const atMs = isQuiet ? this.#poll.untilMs : nowMs + tickMs
    if (this.#timer !== undefined && this.#tickAtMs <= atMs) return
    this.#timer?.cancel()
    this.#tickAtMs = atMs
    this.#timer = this.#options.clock.after(Math.ceil(atMs - nowMs), this.#tick)
  }

  #respond(assignments: Assignments): void {
    this.#takePoll()?.resolve(assignments)
  }

  #takePoll(): OpenPoll | undefined {
    const poll = this.#poll
    this.#poll = undefined
    return poll
  }
}

export function isOutage(error: unknown): boolean {
  return isSetteeError(error) && /_(?:UNREACHABLE|UNCONFIRMED|CLOSED|BUSY)$/.test(error.code)
}
