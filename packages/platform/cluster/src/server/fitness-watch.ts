/**
 * Checks this node's disk, token and certificate, and decides when another node should lead
 * instead.
 *
 * An unfit node never refuses to lead, so a cluster without a fit node still has a leader. If a fit
 * node exists, an unfit follower claims a vacant lease later, and an unfit leader hands over.
 */
import { createHmac } from 'node:crypto'
import type { Cluster, AppContext } from '@settee/boot/internal'
import { TokenList, type Secret } from '@settee/kit/internal'
import { adviseOnTls, parseAddress } from '@settee/wire/internal'
import { StrictAdmission, type Credentials } from '@settee/wire/internal/secure'
import { findMismatch, noToken, type Checks } from '../core/fitness.ts'
import { DiskCheck } from './disk-check.ts'
import { roundsPerLease, type Peer } from './peers.ts'
import { clusterCatalog } from '../message-catalog.ts'

/**
 * How long a token counts as in use, in ms. A service sends its token to its node twice a second.
 */
const inUseMs = 5000
/** How many rounds a condition must last before the node acts on it. */
const graceRounds = 2 * roundsPerLease
const fingerprintLength = 8

type Owner = Pick<Cluster, 'self' | 'secret' | 'epoch' | 'leader'> & {
  readonly peers: readonly Peer[]
}

export class FitnessWatch {
  /** When the current problem began, in ms since the Unix epoch. */
  unfitSince: number | undefined
  readonly #ctx: AppContext
  readonly #node: Owner
  readonly #disk: DiskCheck | undefined
  readonly #tokens: TokenList
  /** When each token was last used, by fingerprint, in monotonic ms. */
  readonly #usedAtMs = new Map<string, number>()
  /**
   * The most recent leader. It is kept after that node has gone, because the next leader must be
   * able to serve its clients.
   */
  #lastLeader: Peer | undefined
  #hadHostName = false
  #roundsSinceLeaderChange = 0
  #roundsWithoutLeaderRequest = 0
  #handoverRounds = 0

  constructor(ctx: AppContext, node: Owner) {
    const { dataDir, token } = ctx
    this.#ctx = ctx
    this.#node = node
    this.#disk = dataDir === null ? undefined : new DiskCheck(dataDir)
    this.#tokens = token instanceof TokenList ? token : new TokenList(token)
  }

  async start(): Promise<void> {
    await this.#disk?.start()
  }

  async stop(): Promise<void> {
    await this.#disk?.stop()
  }

  get freeBytes(): number | null {
    return this.#disk?.freeBytes ?? null
  }

  get checks(): Checks {
    const { clock, modules } = this.#ctx
    const credentials = this.#credentials
    const sinceMs = clock.monotonic() - inUseMs
    return {
      freeBytes: this.freeBytes,
      tokens: this.#tokens.tokens.map((one) => this.#fingerprintOf(one)),
      tokensInUse: [...this.#usedAtMs].flatMap(([token, atMs]) => (atMs > sinceMs ? token : [])),
      certificate: credentials?.own
        ? {
            expiresAt: credentials.expiresAt,
            issuer: credentials.issuer,
            intermediates: credentials.intermediates,
            trusted: credentials.trusted,
          }
        : null,
      isBehind: modules.some(({ instance }) => instance.isBehind?.() === true),
    }
  }

  /** Why this node is not fit to lead; undefined when it is. */
  get problem(): string | undefined {
    const leader = this.#node.epoch === 0 ? this.#lastLeader?.checks : undefined
    const peerChecks = this.#node.peers.flatMap(
      ({ isReachable, checks }) => (isReachable && checks) || [],
    )
    return (
      this.#disk?.problem ??
      this.#ctx.modules.map(({ instance }) => instance.cannotLeadReason?.()).find(Boolean) ??
      this.#findCertificateProblem() ??
      findMismatch(this.checks, leader, peerChecks) ??
      (this.#node.epoch === 0 && this.#roundsWithoutLeaderRequest > graceRounds
        ? clusterCatalog.format('cluster.unreachableFromLeader')
        : undefined)
    )
  }

  /** Whether this node should let another claim the lease first. */
  get shouldYield(): boolean {
    if (this.#successors.length > 0) return this.problem !== undefined
    // A node that has never reached the leader cannot know which other nodes exist.
    const leader = this.#lastLeader
    if (leader?.hasAnswered !== false || this.#node.peers.some(({ isReachable }) => isReachable))
      return false
    return this.#roundsSinceLeaderChange > graceRounds || adviseOnTls(leader.problem) !== undefined
  }

  /**
   * Whether this node has been an unfit leader for a while, with a fit follower available all that
   * time.
   */
  get shouldHandOver(): boolean {
    return this.#handoverRounds > graceRounds
  }

  onLeader(leader: Peer | undefined): void {
    if (leader === undefined || leader === this.#lastLeader) return
    this.#lastLeader = leader
    this.#roundsSinceLeaderChange = this.#roundsWithoutLeaderRequest = 0
  }

  onRound(): void {
    const { clock, log } = this.#ctx
    for (const token of this.#tokens.takeUsed()) {
      if (!token.isEmpty) this.#usedAtMs.set(this.#fingerprintOf(token), clock.monotonic())
    }
    const leader = this.#lastLeader
    this.#roundsSinceLeaderChange++
    if (leader?.isReachable)
      this.#roundsWithoutLeaderRequest = leader.isPollingThisNode
        ? 0
        : this.#roundsWithoutLeaderRequest + 1
    const { problem } = this
    if ((problem === undefined) !== (this.unfitSince === undefined)) {
      this.unfitSince = problem === undefined ? undefined : clock.now()
      if (problem === undefined) log.info('this node is fit to lead again')
      else log.warn(`this node is not fit to lead: ${problem}`)
    }
    // A node that has not reported its checks may have the same problem.
    const isHandoverDue =
      this.#node.epoch > 0 && problem !== undefined && this.#successors.some(({ checks }) => checks)
    this.#handoverRounds = isHandoverDue ? this.#handoverRounds + 1 : 0
  }

  /** The followers that could lead immediately. */
  get #successors(): readonly Peer[] {
    return this.#node.peers.filter(
      ({ id, isReachable, problem, checks }) =>
        isReachable && problem === '' && !checks?.isBehind && id !== this.#node.leader?.id,
    )
  }

  get #credentials(): Credentials | undefined {
    const { admission } = this.#ctx
    return admission instanceof StrictAdmission ? admission.credentials : undefined
  }

  /**
   * Checks this node's own certificate. Open connections keep working after a certificate becomes
   * invalid, so the other nodes would not notice.
   */
  #findCertificateProblem(): string | undefined {
    const credentials = this.#credentials
    const host = parseAddress(this.#node.self.address)?.host
    if (credentials?.own === undefined || host === undefined) return undefined
    if (this.#ctx.clock.now() >= credentials.expiresAt) {
      return clusterCatalog.format('cluster.certificateExpired')
    }
    const name = this.#ctx.admission.trustFor(host)?.servername || host
    const hasHostName = credentials.hasName(name)
    this.#hadHostName ||= hasHostName
    return this.#hadHostName && !hasHostName
      ? clusterCatalog.format('cluster.certificateLacksName', { name })
      : undefined
  }

  /** An HMAC, so that users who may see the list of nodes cannot test guessed tokens against it. */
  #fingerprintOf(token: Secret): string {
    if (token.isEmpty) return noToken
    // Only the first token of a list counts, because that is the one that nodes send.
    return createHmac('sha256', this.#node.secret.reveal())
      .update(`token ${new TokenList(token).reveal()}`)
      .digest('hex')
      .slice(0, fingerprintLength)
  }
}
