/** Connects the core of one group to the disk, the network and the state machine. */
import { isDeepStrictEqual } from 'node:util'
import { isSetteeError, messageOf, Queue, type SetteeError } from '@settee/kit/internal'
import { entryOverheadBytes } from '../core/log.ts'
import { createRaftCore, setFirstConfiguration } from '../core/raft-core.ts'
import type {
  Configuration,
  Entry,
  Message,
  Output,
  RaftCore,
  SnapshotMeta,
} from '../core/types.ts'
import { raftError } from '../errors.ts'
import type { GroupStorage } from '../storage/types.ts'
import { Commands } from './commands.ts'
import { configurationOf, findMember, nameOf, ownsName, quoteNames } from './configurations.ts'
import type { NodeContext } from './context.ts'
import { directoryName, type FirstMembers } from './directory-state.ts'
import { messageOverheadBytes } from './options.ts'
import { Reads } from './reads.ts'
import type { Task } from './scheduler.ts'
import { Snapshots } from './snapshots.ts'
import type { Codec, GroupOptions, StateMachine } from './types.ts'

const mebibyte = 1024 * 1024
/** One pass applies about this much, so that heartbeats and other groups are not delayed. */
const sliceBytes = 2 * mebibyte
const sliceEntries = 4096
const newGroupAdvice =
  '. A new group starts when a majority of the voters has opened it. If most founders were ' +
  'replaced after they had opened it, or under release 0.2.0, it can never start: use another ' +
  'group, or found the cluster again from one node with recoverCluster'

export class GroupDriver implements Task {
  isQueued = false
  dueMs = Infinity
  readonly name: string
  readonly node: NodeContext
  readonly machine: StateMachine<unknown, unknown>
  readonly codec: Codec<unknown>
  readonly storage: GroupStorage
  readonly core: RaftCore
  readonly commands: Commands = new Commands(this)
  readonly reads: Reads = new Reads(this)
  readonly snapshots: Snapshots
  readonly listeners: Set<() => void> = new Set()
  /** Settles when the stored state has been restored. */
  readonly opened: PromiseWithResolvers<void> = Promise.withResolvers()
  appliedIndex = 0
  appliedTerm = 0
  /** The highest commit index that a leader has sent, and the newest snapshot that one has offered. */
  leaderCommitIndex = 0
  offeredIndex = 0
  appliedConfiguration: Configuration
  /** Whether an applied configuration has had this node as the only member with its name. */
  hasBeenMember = false
  /** The leader has answered that this node is no member, although its own log says so. */
  hasMissedRemoval = false
  /** The leader's reason for not accepting this node as a replacement. */
  claimProblem: string | undefined
  /** The group refuses new calls, and finishes the others. */
  isClosing = false
  /** Why the group has stopped. */
  stopReason: SetteeError | undefined
  readonly #committed = new Queue<Entry>()
  readonly #storedSnapshot: SnapshotMeta
  readonly #isFounder: boolean
  #restoring: SnapshotMeta | undefined
  #openIndex: number
  #lastWriteId = 0
  #writtenId = 0
  #nextHandoverMs = 0
  #reported: Partial<Pick<GroupDriver, 'isLeader' | 'problem' | 'appliedConfiguration'>> &
    Partial<Pick<RaftCore, 'leader' | 'configuration'>> = {}

  constructor(
    node: NodeContext,
    name: string,
    machine: StateMachine<unknown, unknown>,
    options: Required<GroupOptions<unknown>>,
  ) {
    this.node = node
    this.name = name
    this.machine = machine
    this.codec = options.codec
    const { founders } = node.storage.identity
    this.#isFounder = founders.some(({ id }) => id === node.id)
    const mayFound = this.#isFounder && (name === directoryName || !node.directory.isStarted)
    const initial = { index: 0, term: 0, configuration: configurationOf(mayFound ? founders : []) }
    this.storage = node.storage.openGroup(name, initial, (id) => this.#onWritten(id))
    const { snapshot } = this.storage.stored
    this.#storedSnapshot = snapshot
    this.core = createCore(node, this.storage)
    this.snapshots = new Snapshots(this, options.snapshotAfterBytes)
    this.#openIndex = this.core.commitIndex
    this.appliedConfiguration = snapshot.configuration
    if (snapshot.index > 0) void this.#restore(snapshot)
    else this.hasBeenMember = ownsName(snapshot.configuration, node.id)
    this.wake()
  }

  get isStopped(): boolean {
    return this.stopReason !== undefined
  }

  /** Whether the entries that were committed at the start have been applied. */
  get isOpen(): boolean {
    return this.#openIndex === Infinity && this.stopReason === undefined
  }

  /** Whether this node knows neither an entry nor the members with which the group starts. */
  get lacksFirstMembers(): boolean {
    return this.core.lastIndex === 0 && this.core.configuration.members.length === 0
  }

  get isRestoring(): boolean {
    return this.#restoring !== undefined
  }

  /** The core waits for the stored snapshot, so that it cannot be elected before `restore`. */
  get #isRunning(): boolean {
    return this.stopReason === undefined && this.#restoring !== this.#storedSnapshot
  }

  get isLeader(): boolean {
    const { role, term } = this.core
    return role.kind === 'leader' && this.appliedTerm === term && this.stopReason === undefined
  }

  /** Whether this node was a member and is one no longer, so that its state is frozen. */
  get isRemoved(): boolean {
    const { configuration, leader } = this.core
    if (this.hasMissedRemoval && leader === undefined) return true
    return this.hasBeenMember && findMember(configuration, this.node.id) === undefined
  }

  /** Continues a message that starts with the group's name. */
  get problem(): string | undefined {
    if (this.stopReason !== undefined) return `has stopped: ${this.stopReason.message}`
    if (this.isRemoved) return 'does not have this node as a member any more'
    if (this.node.storage.isFull) return 'cannot write, as the disk is full'
    return this.claimProblem ?? this.snapshots.problem
  }

  /** Continues a message that starts with the group's name. */
  explainDelay(): string {
    const { configuration, lastIndex } = this.core
    const { id, peers } = this.node
    if (this.problem !== undefined) return this.problem
    const absent = configuration.voters.filter((one) => one !== id && !peers.connected.has(one))
    const mayLackFounders = lastIndex === 0 && absent.length * 2 >= configuration.voters.length
    const advice = mayLackFounders ? newGroupAdvice : ''
    if (findMember(configuration, id) === undefined) {
      return `does not have this node as a member${advice}`
    }
    const hint = absent.length > 0 ? `; not connected: ${quoteNames(absent)}` : ''
    return `found no working leader in time${hint}${peers.refusal && `; ${peers.refusal}`}${advice}`
  }

  wake(): void {
    this.node.scheduler.wake(this)
  }

  /** Applies the decision of the group directory, unless the log already shows it. */
  setFirstMembers(members: FirstMembers): void {
    if (!this.#isRunning || !this.lacksFirstMembers) return
    if (members !== 'founders') setFirstConfiguration(this.core, configurationOf(members), 1)
    else if (this.#isFounder) {
      const configuration = configurationOf(this.node.storage.identity.founders)
      setFirstConfiguration(this.core, configuration, 0)
      this.#applyConfiguration(configuration)
    }
    this.wake()
  }

  step(message: Message): void {
    // Such a vote could let the founders start a group to which the directory gives other members.
    if (!this.#isRunning || (this.#isFounder && this.lacksFirstMembers)) return
    const { body } = message
    if (body.type === 'heartbeat' || body.type === 'append')
      this.leaderCommitIndex = Math.max(this.leaderCommitIndex, body.commitIndex)
    if (body.type === 'snapshotOffer')
      this.offeredIndex = Math.max(this.offeredIndex, body.snapshot.index)
    const needsQuorum = body.type === 'read' && this.node.peers.hasShorterTimeout
    const checked = needsQuorum
      ? { ...message, body: { ...body, mode: 'quorum' as const } }
      : message
    try {
      this.core.step(checked, this.node.settings.clock.monotonic())
    } catch (error) {
      this.#fail('the Raft algorithm', error)
    }
    this.wake()
  }

  run(nowMs: number): number {
    if (!this.#isRunning) return Infinity
    try {
      const { core, commands, reads } = this
      core.tick(nowMs)
      commands.run(nowMs)
      const diskMs = this.#watchDisk(nowMs)
      for (let output; !this.isStopped && (output = core.takeOutput(nowMs));) {
        this.#handle(output, nowMs)
      }
      this.#applySlice()
      if (this.isStopped) return Infinity
      reads.run(nowMs)
      const snapshotMs = this.snapshots.run(nowMs)
      this.#reportChanges()
      const writeMs = this.#writtenId < this.#lastWriteId ? diskMs : Infinity
      return Math.min(core.deadlineMs, commands.deadlineMs, reads.deadlineMs, snapshotMs, writeMs)
    } catch (error) {
      this.#fail('the Raft algorithm', error)
      return Infinity
    }
  }

  /** Starts to transfer the leadership. Returns true when there is nothing left to wait for. */
  prepareToClose(): boolean {
    if (!this.#isRunning) return true
    const { role } = this.core
    if (role.kind === 'leader' && (role.transferTarget !== undefined || role.transferTo())) {
      this.wake()
      return false
    }
    return this.commands.count + this.reads.count === 0
  }

  /** Resigns, and fails the waiting calls. */
  stop(reason: SetteeError): void {
    if (this.stopReason !== undefined) return
    this.stopReason = reason
    this.#resign()
    const text = `group "${this.name}" ${this.problem}`
    const closed = raftError('SETTEE_RAFT_CLOSED', text, { cause: reason })
    const unknown =
      reason.code === 'SETTEE_RAFT_APPLY_FAILED'
        ? reason
        : raftError('SETTEE_RAFT_OUTCOME_UNKNOWN', `${text}; the command may still take effect`)
    this.#committed.clear()
    this.commands.stop(closed, unknown)
    this.reads.stop(closed)
    this.snapshots.abort()
    this.opened.reject(reason)
    this.#reportChanges()
  }

  /** Without this message, the followers of an idle group would never notice. */
  #resign(): void {
    const { core, node } = this
    try {
      if (core.role.kind !== 'leader') return
      core.role.resign()
      const output = core.takeOutput(node.settings.clock.monotonic())
      for (const message of output?.messages ?? []) node.transport.send(this.name, message)
    } catch (error) {
      node.settings.log.error(error, { group: this.name })
    }
  }

  #fail(source: string, cause: unknown): void {
    const message = `${source} has thrown in group "${this.name}": ${messageOf(cause)}`
    const error = raftError('SETTEE_RAFT_APPLY_FAILED', message, { cause })
    if (!this.isStopped) this.node.settings.log.error(error)
    this.stop(error)
  }

  #onWritten(id: number): void {
    if (this.stopReason !== undefined) return
    this.#writtenId = id
    this.core.onWritten(id, this.node.settings.clock.monotonic())
    this.wake()
  }

  /** A leader with a full disk hands the leadership on. Returns when to look again. */
  #watchDisk(nowMs: number): number {
    const { role } = this.core
    const { storage, settings } = this.node
    if (storage.isFull && role.kind === 'leader' && nowMs >= this.#nextHandoverMs) {
      this.#nextHandoverMs = nowMs + 2 * settings.electionTimeoutMs
      role.transferTo()
    }
    return nowMs + settings.heartbeatMs
  }

  #handle(output: Output, nowMs: number): void {
    const { name, node } = this
    if (output.hasLostEntries) {
      const message = `the log of group "${name}" lacks entries that this node has acknowledged`
      node.onStateLost(raftError('SETTEE_RAFT_STATE_LOST', message))
      return
    }
    for (const message of output.messages) node.transport.send(name, message)
    if (output.write !== undefined) {
      this.#lastWriteId = output.write.id
      this.storage.write(output.write)
    }
    if (output.loadSnapshot !== undefined) void this.#restore(output.loadSnapshot)
    for (const entry of output.committed) this.#committed.push(entry)
    const { confirmedRead, fetchSnapshot } = output
    if (confirmedRead) this.reads.onConfirmed(confirmedRead.id, confirmedRead.index)
    if (fetchSnapshot) this.snapshots.fetch(fetchSnapshot.from, fetchSnapshot.snapshot, nowMs)
  }

  async #restore(snapshot: SnapshotMeta): Promise<void> {
    this.#restoring = snapshot
    this.#committed.clear()
    const isOutdated = (): boolean => this.isStopped || this.snapshots.index > snapshot.index
    let content: Uint8Array | undefined
    try {
      content = await this.snapshots.load(snapshot.index)
      if (isOutdated()) return
      this.machine.restore(content)
    } catch (error) {
      if (isOutdated()) return
      const isDamaged = content === undefined && isSetteeError(error, 'SETTEE_RAFT_DAMAGED')
      if (isDamaged) this.node.onStateLost(error)
      else this.#fail(`restoring snapshot ${snapshot.index}`, error)
      return
    }
    this.#restoring = undefined
    this.core.onSnapshotLoaded(snapshot.index)
    this.appliedIndex = snapshot.index
    this.appliedTerm = snapshot.term
    this.#applyConfiguration(snapshot.configuration)
    this.wake()
  }

  #applySlice(): void {
    if (this.#restoring !== undefined || this.isStopped) return
    let count = 0
    let sizeBytes = 0
    for (; count < sliceEntries && sizeBytes < sliceBytes && this.#committed.length > 0; count++) {
      const { index, term, data, configuration } = this.#committed.shift()!
      let result: unknown
      try {
        if (configuration === undefined) result = this.machine.apply(this.codec.decode(data), index)
      } catch (error) {
        this.#fail(`applying entry ${index}`, error)
        return
      }
      sizeBytes += data.length + entryOverheadBytes
      this.appliedIndex = index
      this.appliedTerm = term
      this.commands.onApplied(index, term, result)
      if (configuration !== undefined) this.#applyConfiguration(configuration)
    }
    this.snapshots.appliedBytes += sizeBytes
    if (this.name !== directoryName) this.node.appliedEntries.add(count)
    if (this.#committed.length > 0) this.wake()
    if (this.appliedIndex < this.#openIndex) return
    this.#openIndex = Infinity
    this.opened.resolve()
  }

  #applyConfiguration(configuration: Configuration): void {
    this.appliedConfiguration = configuration
    this.hasBeenMember ||= ownsName(configuration, this.node.id)
    if (this.hasBeenMember) this.claimProblem = undefined
    this.commands.onSkipped()
  }

  #reportChanges(): void {
    const { isLeader, problem, appliedConfiguration, node } = this
    const { leader, configuration, term } = this.core
    const old = this.#reported
    const isSame = isLeader === old.isLeader && leader === old.leader && problem === old.problem
    const isApplied = appliedConfiguration === old.appliedConfiguration
    if (isSame && isApplied && configuration === old.configuration) return
    this.#reported = { isLeader, leader, problem, configuration, appliedConfiguration }
    if (!isDeepStrictEqual(configuration, old.configuration)) {
      node.onConfiguration(this.name, configuration)
    }
    for (const { id } of leader === undefined ? [] : configuration.members) {
      // The transport reports only changes, and some have happened before the core knew the member.
      const isDown = id !== node.id && !node.peers.connected.has(id)
      if (isDown) this.core.onPeerDown(id, -Infinity, node.settings.clock.monotonic())
    }
    if (leader !== undefined) this.hasMissedRemoval = false
    else if (!this.isStopped && this.name !== directoryName) node.onLeaderless(this.name)
    if (leader !== old.leader && leader !== undefined && this.name !== directoryName) {
      node.leaderChanges.add()
      node.settings.log.info(`"${nameOf(leader)}" leads group "${this.name}" in term ${term}`)
    }
    for (const listener of Array.from(this.listeners)) {
      try {
        listener()
      } catch (error) {
        node.settings.log.error(error, { group: this.name, in: 'onChange' })
      }
    }
  }
}

function createCore({ id, settings }: NodeContext, storage: GroupStorage): RaftCore {
  const { electionTimeoutMs, heartbeatMs, maxEntryBytes, maxMessageBytes, random, clock } = settings
  const options = {
    id,
    electionTimeoutMs,
    heartbeatMs,
    idleAfterMs: 2 * electionTimeoutMs,
    maxAppendBytes: Math.min(mebibyte / 2, (maxMessageBytes - messageOverheadBytes) / 2),
    maxInflightBytes: 8 * mebibyte,
    maxUncommittedBytes: Math.max(64 * mebibyte, 2 * maxEntryBytes),
    random: () => random.float(),
  }
  return createRaftCore(options, storage.stored, clock.monotonic())
}
