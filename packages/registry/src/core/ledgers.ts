/**
 * What nodes tell each other. Each writes one ledger, about its own connections, and numbers what it
 * writes; all hold all ledgers and pass them on, so two that are cut off hear through a third.
 *
 *     digest       "of a I have up to 41, of b up to 7"
 *     difference   "a from 41 to 44: these claims; its checksum is then 9f3c"
 *
 * A ledger's number grows with each tick too, which is its node's sign of life. Time is counted in
 * own ticks and told as durations: no clocks are compared, and a pause makes nobody else look dead.
 * After van Renesse et al., "Efficient reconciliation and flow control for anti-entropy protocols".
 */
import { addToDigest } from '../protocol/digest.ts'
import { dataInfoIdOf, type PublisherRegister } from '../protocol/messages.ts'

/** Time between two ticks, in ms. */
export const tickMs = 1000
/** How long ends of registrations, and ledgers of silent nodes, are remembered, in ms. */
export const memoryMs = 3_600_000
/** Ends that one ledger remembers; the oldest go first. */
export const maxEnds = 20_000
/** Beyond so many ledgers, those of nodes that were given up are forgotten. Each start makes one. */
export const maxLedgers = 32
/** Hearsay that is older than this brings no node back, in ms: it would soon be given up again. */
const freshMs = 3 * tickMs

/** Of two claims about one version the higher counts. `released` is a loss that is not to be kept. */
const ranks = { lost: 0, released: 1, live: 2, withdrawn: 3 } as const

/** What one node says of one registration. */
export interface Claim {
  readonly register: PublisherRegister
  /** For people only. */
  readonly registeredAt: number
  readonly state: keyof typeof ranks
  readonly sequence: number
}

/** Up to which number somebody has each ledger, by node. */
export type Digest = Map<string, number>

/** What leads from one number of a ledger to a later one. */
export interface Difference {
  readonly node: string
  /** 0 replaces the whole ledger. */
  readonly since: number
  readonly sequence: number
  readonly forgotten: number
  readonly checksum: number
  readonly silentMs: number
  readonly claims: readonly Claim[]
}

/** The identity of a registration on all nodes. */
export function keyOf(register: PublisherRegister): string {
  return `${dataInfoIdOf(register)}#@#${register.registId}`
}

class Ledger {
  readonly claims = new Map<string, Claim>()
  /** When each claim came that is not live, oldest first. */
  readonly ends = new Map<string, number>()
  sequence = 0
  lastWritten = 0
  /** Who has less than this may lack an end that is forgotten. */
  forgotten = 0
  /** Of the live claims. */
  checksum = 0
  silentMs = 0
  isGivenUp = false

  put(claim: Claim, ageMs: number): void {
    const key = keyOf(claim.register)
    for (const one of [this.claims.get(key), claim]) {
      if (one?.state === 'live') this.checksum ^= addToDigest(0, one.register, one.sequence)
    }
    this.claims.set(key, claim)
    this.lastWritten = Math.max(this.lastWritten, claim.sequence)
    this.ends.delete(key)
    if (claim.state !== 'live') this.ends.set(key, ageMs)
  }

  forgetEnds(ageMs: number): void {
    for (const [key, endedMs] of this.ends) {
      if (this.ends.size <= maxEnds && ageMs - endedMs < memoryMs) return
      this.forgotten = Math.max(this.forgotten, this.claims.get(key)!.sequence)
      this.ends.delete(key)
      this.claims.delete(key)
    }
  }
}

export class Ledgers {
  /** Ticks so far, in ms. */
  ageMs = 0
  readonly #own = new Ledger()
  readonly #all: Map<string, Ledger>

  constructor(node: string) {
    this.#all = new Map([[node, this.#own]])
  }

  get digest(): Digest {
    return new Map([...this.#all].map(([node, { sequence }]) => [node, sequence]))
  }

  ownClaim(key: string): Claim | undefined {
    return this.#own.claims.get(key)
  }

  /** The claim that counts: that of the provider's latest version, and among equals the own. */
  verdict(key: string): Claim | undefined {
    let best: Claim | undefined
    for (const { claims, isGivenUp } of this.#all.values()) {
      let claim = claims.get(key)
      if (claim === undefined) continue
      if (isGivenUp && claim.state === 'live') claim = { ...claim, state: 'lost' }
      if (best === undefined || outranks(claim, best)) best = claim
    }
    return best
  }

  write(said: PublisherRegister, state: Claim['state'], registeredAt: number): void {
    const register = state === 'live' ? said : { ...said, dataList: [] }
    this.#own.put({ register, state, registeredAt, sequence: ++this.#own.sequence }, this.ageMs)
  }

  /** Gives up nodes that were silent for `holdMs`, and returns their claims. */
  stepTick(holdMs: number): Claim[] {
    this.ageMs += tickMs
    this.#own.sequence++
    return [...this.#all].flatMap(([node, ledger]) => {
      ledger.forgetEnds(this.ageMs)
      if (ledger === this.#own) return []
      ledger.silentMs += tickMs
      if (ledger.isGivenUp) {
        if (ledger.silentMs >= memoryMs || this.#all.size > maxLedgers) this.#all.delete(node)
        return []
      }
      ledger.isGivenUp = ledger.silentMs > holdMs
      return ledger.isGivenUp ? [...ledger.claims.values()] : []
    })
  }

  /** What somebody lacks who has `digest`, which is moved on as if it had arrived. */
  differencesTo(digest: Digest): Difference[] {
    return [...this.#all].flatMap(([node, ledger]) => {
      const { sequence, forgotten, checksum, silentMs, lastWritten, isGivenUp } = ledger
      const has = digest.get(node) ?? 0
      // What the other may have forgotten on purpose is not brought back.
      const isUnwanted = isGivenUp && (digest.size >= maxLedgers || silentMs > memoryMs / 2)
      if (has >= sequence || (has === 0 && isUnwanted)) return []
      digest.set(node, sequence)
      const since = has < forgotten ? 0 : has
      const written = since < lastWritten ? [...ledger.claims.values()] : []
      const claims = written.filter((claim) => claim.sequence > since)
      return [{ node, since, sequence, forgotten, checksum, silentMs, claims }]
    })
  }

  /** Takes it if it fits what is here. Returns the claims whose verdict may be another now. */
  stepTake(difference: Difference, holdMs: number): readonly Claim[] {
    const { node, since, sequence, forgotten, checksum, silentMs, claims } = difference
    const former = this.#all.get(node) ?? new Ledger()
    if (former === this.#own || sequence <= former.sequence || since > former.sequence) return []
    const isGivenUp = silentMs > (former.isGivenUp ? Math.min(freshMs, holdMs) : holdMs)
    const touchesAll = since === 0 || isGivenUp !== former.isGivenUp
    const touched = touchesAll ? [...former.claims.values(), ...claims] : claims
    const ledger = since === 0 ? Object.assign(new Ledger(), { forgotten }) : former
    for (const claim of claims) ledger.put(claim, this.ageMs)
    // With a wrong checksum the next digest asks for all of it.
    ledger.sequence = ledger.checksum === checksum ? sequence : 0
    this.#all.set(node, Object.assign(ledger, { silentMs, isGivenUp }))
    return touched
  }
}

type Ranked = Pick<Claim, 'register' | 'state'>

/** Whether `one` counts more than `other` about the same registration. */
export function outranks(one: Ranked, other: Ranked): boolean {
  const lead = one.register.version - other.register.version
  return (lead || ranks[one.state] - ranks[other.state]) > 0
}
