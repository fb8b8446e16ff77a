/**
 * One member of a Raft group, as a state machine without I/O: terms, elections, the change of
 * roles, and the output.
 *
 *     follower ── timeout ──▶ pre-vote ── majority ──▶ candidate ── majority ──▶ leader
 *         ▲──────────── a leader, a higher term, or no majority for a timeout ──────┘
 */
import { assert } from '@settee/kit/internal'
import { hasQuorum, isVoter, priorityOf } from './configuration.ts'
import { ElectionTimer } from './election-timer.ts'
import { Follower } from './follower.ts'
import { Leader } from './leader.ts'
import { MemberState } from './member-state.ts'
import { ReadRequests } from './reads.ts'
import type {
  CandidateRole,
  Configuration,
  CoreOptions,
  Entry,
  MemberId,
  Message,
  MessageBody,
  Output,
  RaftCore,
  ReadMode,
  SnapshotMeta,
  StoredState,
} from './types.ts'

type VoteRequest = MessageBody & { type: 'requestVote' }

interface Candidate extends CandidateRole {
  readonly votes: Set<MemberId>
}

/** The limit for the committed entries of one output. */
export const maxApplyBytes: number = 4 * 2 ** 20

/** Creates a member from what it has stored. The state machine must be at the stored snapshot. */
export function createRaftCore(options: CoreOptions, stored: StoredState, nowMs: number): RaftCore {
  return new Core(options, stored, nowMs)
}

/**
 * Gives a member with an empty log the group's first configuration. As the entry at index 1, it
 * makes the member refuse a candidate whose log is empty, and so has another configuration.
 */
export function setFirstConfiguration(
  core: RaftCore,
  configuration: Configuration,
  index: 0 | 1,
): void {
  assert(core instanceof Core && core.lastIndex === 0, 'the log is not empty')
  core.setFirstConfiguration(configuration, index)
}

class Core implements RaftCore {
  role: Follower | Candidate | Leader
  readonly #state: MemberState
  readonly #timer: ElectionTimer
  readonly #reads: ReadRequests
  /** The entries up to this index have been output, or were part of a snapshot. */
  #appliedIndex: number
  /** The snapshot that the state machine has loaded last. */
  #loadedIndex: number
  /** The snapshot that has replaced the log last. */
  #installedIndex = 0
  #fetchSnapshot: Output['fetchSnapshot']
  #loss: 'none' | 'found' | 'reported' = 'none'
  /** `resign` has no time, so the next call that has one starts the election timer. */
  #hasResigned = false
  #nowMs: number

  constructor(options: CoreOptions, stored: StoredState, nowMs: number) {
    this.#state = new MemberState(options, stored)
    this.#timer = new ElectionTimer(this.#state, nowMs)
    this.#reads = new ReadRequests(this.#state)
    this.role = new Follower(this.#state)
    this.#appliedIndex = stored.snapshot.index
    this.#loadedIndex = stored.snapshot.index
    this.#nowMs = nowMs
    // The only voter need not wait for a lease, because a leader without a vote does not use one.
    const isAlone = hasQuorum(this.configuration, (id) => id === options.id)
    if (isAlone) this.#startElection('vote')
  }

  get term(): number {
    return this.#state.term
  }
  get leader(): MemberId | undefined {
    if (this.role.kind === 'leader') return this.#state.options.id
    return this.role.kind === 'follower' ? this.role.leader : undefined
  }
  get commitIndex(): number {
    return this.#state.log.commitIndex
  }
  get firstIndex(): number {
    return this.#state.log.baseIndex + 1
  }
  get lastIndex(): number {
    return this.#state.log.lastIndex
  }
  get configuration(): Configuration {
    return this.#state.log.configuration
  }
  get deadlineMs(): number {
    if (this.#loss !== 'none') return Infinity
    return (this.role.kind === 'leader' ? this.role : this.#timer).deadlineMs
  }

  describeSnapshot(index: number): SnapshotMeta {
    return this.#state.log.describe(index)
  }
  compact(snapshot: SnapshotMeta, throughIndex: number): void {
    this.#state.log.compact(snapshot, throughIndex)
  }
  sizeAfter(index: number): number {
    return this.#state.log.sizeAfter(index)
  }
  requestRead(mode: ReadMode): number {
    return this.#reads.request(mode)
  }
  onWritten(writeId: number): void {
    this.#state.onWritten(writeId)
  }
  onSnapshotLoaded(index: number): void {
    this.#loadedIndex = index
  }

  setFirstConfiguration(configuration: Configuration, index: 0 | 1): void {
    const state = this.#state
    if (index === 0) state.replaceLog({ index, term: 0, configuration })
    else state.merge([{ index, term: 1, data: new Uint8Array(0), configuration }])
    if (state.term < index) state.setVote(1, '')
    this.#timer.draw()
  }

  /** A leader's deadline is handled in `takeOutput`. */
  tick(nowMs: number): void {
    this.#setTime(nowMs)
    if (this.role.kind === 'leader' || nowMs < this.deadlineMs) return
    if (this.#mayCampaign()) return this.#startElection('pre-vote')
    // A candidate that waits for its own write stays one, or a slow disk could prevent any election.
    if (this.role.kind === 'follower') this.role.leader = undefined
    this.#timer.restart(nowMs)
    // A learner sends no pre-vote, so the leader of an idle group would not notice it.
    if (this.configuration.learners.includes(this.#state.options.id)) {
      for (const id of this.configuration.voters) this.#state.send(id, { type: 'wake' })
    }
  }

  campaign(nowMs: number): void {
    if (this.role.kind === 'leader' || this.#timer.isLeaseRunning(nowMs)) return
    this.#setTime(nowMs)
    if (this.#mayCampaign()) this.#startElection('pre-vote')
  }

  onPeerDown(id: MemberId, lastContactMs: number): void {
    this.#state.downPeers.add(id)
    this.#timer.draw()
    if (this.role.kind === 'leader') this.role.wake()
    else if (id === this.leader && this.#timer.isIdle) this.#timer.onLeaderContact(lastContactMs)
  }

  onPeerUp(id: MemberId, nowMs: number): void {
    this.#state.downPeers.delete(id)
    if (this.role.kind === 'leader' || id === this.leader) this.#wake(nowMs)
    else if (this.role.kind === 'candidate' && this.role.isPreVote) this.#timer.hurry(nowMs)
  }

  step(message: Message, nowMs: number): void {
    if (this.#loss !== 'none') return
    this.#setTime(nowMs)
    const { from, term, body } = message
    if (body.type === 'wake') return this.role.kind === 'leader' ? this.role.wake() : undefined
    if (body.type === 'requestVote') return this.#onVoteRequest(from, term, body)
    if (body.type === 'vote' && body.isGranted) return this.#onVote(from, term, body.isPreVote)
    if (term > this.term) this.#becomeFollower(term)
    if (term < this.term) {
      // The response carries the newer term, which makes an outdated leader step down.
      if (body.type === 'heartbeat') this.#state.send(from, { type: 'heartbeatAck', round: 0 })
    } else if (body.type === 'readConfirmed') this.#reads.onConfirmed(body.id, body.index)
    else if (this.role.kind === 'leader') this.role.step(message, nowMs)
    else this.#stepFromLeader(message)
  }

  takeOutput(nowMs: number): Output | undefined {
    if (this.#loss === 'reported') return undefined
    if (this.#loss === 'found') return this.#reportLoss()
    this.#setTime(nowMs)
    const messages = this.#takeMessages()
    const write = this.#state.takeWrite()
    if (write?.snapshot !== undefined) this.#installedIndex = write.snapshot.index
    const loadSnapshot = this.#takeSnapshotToLoad()
    const committed = this.#takeCommitted()
    const confirmedRead = this.#reads.confirmed
    const fetchSnapshot = this.#fetchSnapshot
    this.#reads.confirmed = undefined
    this.#fetchSnapshot = undefined
    const hasWork = write ?? loadSnapshot ?? confirmedRead ?? fetchSnapshot
    if (hasWork === undefined && messages.length + committed.length === 0) return undefined
    const hasLostEntries = false
    return {
      messages,
      write,
      loadSnapshot,
      committed,
      confirmedRead,
      fetchSnapshot,
      hasLostEntries,
    }
  }

  #setTime(nowMs: number): void {
    this.#nowMs = nowMs
    if (this.#hasResigned) this.#timer.restart(nowMs)
    this.#hasResigned = false
  }

  // ---- output ---------------------------------------------------------------------------------

  /** Handles the messages to this member itself, such as its own vote, and returns the others. */
  #takeMessages(): Message[] {
    const state = this.#state
    const messages: Message[] = []
    for (let hasOwn = true; hasOwn;) {
      const { leader } = this
      if (this.#reads.isWaiting && leader !== undefined) {
        this.#wake(this.#nowMs)
        this.#reads.flush(leader, this.#nowMs)
      }
      if (this.role.kind === 'leader') this.role.flush(this.#nowMs)
      const { outbox } = state
      state.outbox = []
      hasOwn = false
      for (const message of outbox) {
        if (message.to === state.options.id) {
          hasOwn = true
          this.step(message, this.#nowMs)
        } else messages.push(message)
      }
    }
    return messages
  }

  #takeSnapshotToLoad(): SnapshotMeta | undefined {
    const { log, durableIndex } = this.#state
    if (this.#appliedIndex >= log.baseIndex || durableIndex < log.baseIndex) return undefined
    this.#appliedIndex = log.baseIndex
    return log.snapshot
  }

  #takeCommitted(): readonly Entry[] {
    const { log, durableIndex } = this.#state
    const lastIndex = Math.min(log.commitIndex, durableIndex)
    if (this.#appliedIndex < log.baseIndex) return []
    const entries = log.slice(this.#appliedIndex, lastIndex, maxApplyBytes)
    this.#appliedIndex += entries.length
    return entries
  }

  #reportLoss(): Output {
    this.#loss = 'reported'
    return {
      messages: [],
      write: undefined,
      loadSnapshot: undefined,
      committed: [],
      confirmedRead: undefined,
      fetchSnapshot: undefined,
      hasLostEntries: true,
    }
  }

  // ---- following ------------------------------------------------------------------------------

  #becomeFollower(term: number): Follower {
    if (this.role.kind === 'leader') this.role.end()
    if (this.role.kind !== 'follower' || this.#timer.isIdle) this.#timer.restart(this.#nowMs)
    if (term > this.term) this.#state.setVote(term, '')
    const follower = this.role.kind === 'follower' ? this.role : new Follower(this.#state)
    follower.leader = undefined
    this.role = follower
    return follower
  }

  #follow(leader: MemberId): Follower {
    const follower = this.role.kind === 'follower' ? this.role : this.#becomeFollower(this.term)
    follower.leader = leader
    this.#timer.onLeaderContact(this.#nowMs)
    return follower
  }

  #stepFromLeader({ from, body }: Message): void {
    if (body.type === 'append') {
      const { configuration } = this
      this.#follow(from).onAppend(from, body)
      if (this.configuration !== configuration) this.#timer.draw()
    } else if (body.type === 'heartbeat') {
      if (!this.#follow(from).commit(body.matchIndex, body.commitIndex)) this.#loss = 'found'
      this.#state.send(from, { type: 'heartbeatAck', round: body.round })
      this.#timer.isIdle = body.isLast && !this.#state.downPeers.has(from)
    } else if (body.type === 'commit') {
      if (!this.#follow(from).commit(body.index, body.index)) this.#loss = 'found'
    } else if (body.type === 'snapshotOffer') {
      const { snapshot } = body
      if (this.#follow(from).onSnapshotOffer(from, snapshot))
        this.#fetchSnapshot = { from, snapshot }
    } else if (body.type === 'timeoutNow') {
      if (this.#mayCampaign()) this.#startElection('transfer')
    } else if (body.type === 'resigned') {
      this.#becomeFollower(this.term)
      this.#timer.onLeaderResigned(this.#nowMs)
    }
  }

  /** Ends the idle state, in which the heartbeat between the nodes has shown the leader alive. */
  #wake(nowMs: number): void {
    if (this.role.kind === 'leader') return this.role.wake()
    if (!this.#timer.isIdle) return
    this.#timer.onLeaderContact(nowMs)
    this.#state.send(this.leader!, { type: 'wake' })
  }

  // ---- elections ------------------------------------------------------------------------------

  /**
   * A member whose removal is not committed yet must still campaign, because it may be the only
   * one with the whole log.
   */
  #mayCampaign(): boolean {
    const { log, options, isVoteDurable } = this.#state
    const isLoading = this.#loadedIndex < this.#installedIndex || this.#appliedIndex < log.baseIndex
    if (this.#loss !== 'none' || isLoading || !isVoteDurable) return false
    return log.listOpenConfigurations().some((each) => isVoter(each, options.id))
  }

  #startElection(kind: VoteRequest['kind']): void {
    const state = this.#state
    const { id: self } = state.options
    const isPreVote = kind === 'pre-vote'
    const term = this.term + 1
    if (this.role.kind === 'follower') this.role.end()
    this.role = { kind: 'candidate', isPreVote, votes: new Set() }
    this.#timer.restart(this.#nowMs)
    if (!isPreVote) state.setVote(term, self)
    // The own vote is a message too, so that it counts only when it is durable.
    state.send(self, { type: 'vote', isPreVote, isGranted: true }, term)
    const { lastIndex, lastTerm, configuration } = state.log
    for (const { id } of configuration.members) {
      if (id === self || !isVoter(configuration, id)) continue
      state.send(id, { type: 'requestVote', kind, lastIndex, lastTerm }, term)
    }
  }

  #onVote(from: MemberId, term: number, isPreVote: boolean): void {
    const { role } = this
    if (role.kind !== 'candidate' || role.isPreVote !== isPreVote) return
    if (term !== this.term + Number(isPreVote)) return
    role.votes.add(from)
    if (!hasQuorum(this.configuration, (id) => role.votes.has(id))) return
    if (isPreVote) this.#startElection('vote')
    else this.role = new Leader(this.#state, this.#nowMs, () => this.#onResigned())
  }

  #onResigned(): void {
    this.#becomeFollower(this.term)
    this.#hasResigned = true
  }

  /** Any member responds, because its own configuration may not yet show that it is a voter. */
  #onVoteRequest(from: MemberId, term: number, request: VoteRequest): void {
    const state = this.#state
    const isPreVote = request.kind === 'pre-vote'
    this.#wake(this.#nowMs)
    const hasLeader = this.role.kind === 'leader' || this.#timer.isLeaseRunning(this.#nowMs)
    const isOpen = term >= this.term && (!hasLeader || request.kind === 'transfer')
    if (isOpen && !isPreVote && term > this.term) this.#becomeFollower(term)
    const { lastIndex, lastTerm } = state.log
    const isUpToDate =
      request.lastTerm > lastTerm ||
      (request.lastTerm === lastTerm && request.lastIndex >= lastIndex)
    const isFree = isPreVote ? term > this.term : state.votedFor === '' || state.votedFor === from
    const isGranted = isOpen && isUpToDate && isFree
    if (isGranted && !isPreVote) {
      state.setVote(term, from)
      this.#timer.restart(this.#nowMs)
    }
    if (isGranted && isPreVote) this.#avoidSplitVote(from, request)
    state.send(from, { type: 'vote', isPreVote, isGranted }, isGranted ? term : this.term)
  }

  /**
   * Two members that both pass their pre-votes split the vote, which costs another timeout. So a
   * member that has granted a pre-vote does not start one at once, and if two have crossed, the
   * member with the shorter log, the lower priority or the later id withdraws.
   */
  #avoidSplitVote(other: MemberId, request: VoteRequest): void {
    const { log, options } = this.#state
    this.#timer.postpone(this.#nowMs)
    if (this.role.kind !== 'candidate' || !this.role.isPreVote) return
    const lead =
      request.lastTerm - log.lastTerm ||
      request.lastIndex - log.lastIndex ||
      priorityOf(log.configuration, other) - priorityOf(log.configuration, options.id)
    if (lead > 0 || (lead === 0 && other < options.id)) this.#becomeFollower(this.term)
  }
}
