/**
 * Runs the group directory: an internal group that decides with which members a new group starts.
 * It is created at the first change of voters, and takes each such change before the group does.
 * So it has a majority whenever today's members have one, also after all founders have left.
 */
import { sleep } from '@settee/kit/internal'
import { hasQuorum, isJoint } from '../core/configuration.ts'
import type { Member } from '../core/types.ts'
import { raftError } from '../errors.ts'
import { jsonCodec } from './codecs.ts'
import { listVoters } from './configurations.ts'
import type { GroupDirectory, NodeContext } from './context.ts'
import { directoryName, DirectoryState } from './directory-state.ts'
import type { DirectoryCommand, FirstMembers, FounderReport } from './directory-state.ts'
import { GroupDriver } from './group-driver.ts'
import { approachVoters } from './leader-steps.ts'
import { createRaftGroup } from './raft-group.ts'
import { callPeer, decodeJson, encodeRequest } from './requests.ts'
import type { Task } from './scheduler.ts'
import type { RaftGroup } from './types.ts'

/** @format The sender repeats it until the response shows the result. */
export interface DirectoryRequest {
  /** From a node of 0.4.0, which only asks whether this one knows the request. */
  readonly isProbe?: boolean
  readonly report?: FounderReport
  /** Groups whose first members the sender does not know. */
  readonly groups?: readonly string[]
  /** The members for those that have none yet. */
  readonly proposal?: readonly Member[]
  /** The voters that the directory should have. */
  readonly voters?: readonly Member[]
}

/** @format */
interface DirectoryResponse {
  readonly groups: readonly [string, FirstMembers][]
  readonly hasVoters: boolean
}

/** How long a change of voters waits for the directory, in election timeouts. */
const maxChangeTimeouts = 5
/** How long the directory's voters may differ from those of the groups, in election timeouts. */
const maxDifferenceTimeouts = 10
/** How long other changes wait for the one that the directory has taken, in election timeouts. */
const reservedTimeouts = 2
const snapshotAfterBytes = 64 * 1024

export class Directory implements GroupDirectory, Task {
  isQueued = false
  dueMs = Infinity
  readonly #node: NodeContext
  readonly #groups: Map<string, GroupDriver>
  readonly #state = new DirectoryState()
  readonly #changes = new WeakMap<object, { readonly key: string; endedMs: number }>()
  #own: { readonly driver: GroupDriver; readonly group: RaftGroup<unknown, unknown> } | undefined
  #isAsking = false
  #differsSinceMs = Infinity
  #isClosed = false

  /** @param groups the open groups, to which the directory adds its own. */
  constructor(node: NodeContext, groups: Map<string, GroupDriver>) {
    this.#node = node
    this.#groups = groups
  }

  get isStarted(): boolean {
    return this.#own !== undefined
  }

  start(): void {
    if (this.#own !== undefined || this.#isClosed) return
    const options = { codec: jsonCodec, snapshotAfterBytes }
    const driver = new GroupDriver(this.#node, directoryName, this.#state, options)
    // A group that stops logs the reason itself.
    driver.opened.promise.catch(() => {})
    driver.listeners.add(() => this.wake())
    this.#groups.set(directoryName, driver)
    this.#own = { driver, group: createRaftGroup(driver, async () => {}) }
    // No leader can hold a lease in a group that is new.
    if (driver.core.term === 0) driver.core.campaign(this.#node.settings.clock.monotonic())
  }

  close(): void {
    this.#isClosed = true
  }

  wake(): void {
    if (this.isStarted) this.#node.scheduler.wake(this)
  }

  run(nowMs: number): number {
    const { electionTimeoutMs } = this.#node.settings
    if (this.#own!.driver.isStopped) return Infinity
    const names: string[] = []
    for (const group of this.#listGroups().filter((one) => one.lacksFirstMembers)) {
      const members = this.#state.find(this.#clusterId, group.name)
      if (members === undefined) names.push(group.name)
      else group.setFirstMembers(members)
    }
    const report = this.#createReport()
    const hasQuestions = names.length > 0 || report !== undefined
    if (hasQuestions) void this.#ask(names, report)
    this.#followGroups(nowMs)
    return nowMs + (hasQuestions ? electionTimeoutMs / 4 : electionTimeoutMs)
  }

  /** Takes the leader's next step for a request. @throws SETTEE_RAFT_NOT_LEADER. */
  respond(request: DirectoryRequest): DirectoryResponse {
    if (request.isProbe === true) return { groups: [], hasVoters: false }
    this.start()
    if (this.#own?.driver.isLeader !== true) {
      throw raftError('SETTEE_RAFT_NOT_LEADER', 'this node does not lead the group directory')
    }
    const { driver, group: own } = this.#own
    const { report, groups = [], proposal, voters } = request
    const head = { version: 1, clusterId: this.#clusterId } as const
    const propose = (command: DirectoryCommand): void => own.propose(command, () => this.wake())
    if (report && this.#state.needsReport(head.clusterId, report.id)) propose({ ...head, report })
    const isComplete = this.#state.isComplete(head.clusterId)
    const known: [string, FirstMembers][] = []
    for (const group of groups) {
      const members = this.#state.find(head.clusterId, group)
      if (members !== undefined) known.push([group, members])
      else if (isComplete && proposal) propose({ ...head, group, members: proposal })
    }
    if (voters !== undefined) this.#differsSinceMs = Infinity
    // The founders can report only while they are members.
    const hasVoters = voters !== undefined && isComplete && approachVoters(driver, voters)
    return { groups: known, hasVoters }
  }

  mayChangeVoters(group: object, voters: readonly Member[]): boolean {
    const { clock, electionTimeoutMs } = this.#node.settings
    const key = keyOf(voters)
    const current = this.#changes.get(group)
    if (current !== undefined) {
      const timeouts = (clock.monotonic() - current.endedMs) / electionTimeoutMs
      if (timeouts < 0) return false
      if (current.key === key && timeouts < maxDifferenceTimeouts)
        return this.#changes.delete(group)
      // Two changes that took turns here would never end.
      if (timeouts < reservedTimeouts) return false
    }
    const change = { key, endedMs: Infinity }
    this.#changes.set(group, change)
    void this.#changeVoters(voters)
      .catch((error: unknown) => this.#node.settings.log.warn(error, { group: directoryName }))
      .then(() => (change.endedMs = clock.monotonic()))
    return false
  }

  get #clusterId(): string {
    return this.#node.storage.identity.clusterId
  }

  #listGroups(): GroupDriver[] {
    return [...this.#groups.values()].filter((one) => one.isOpen && one.name !== directoryName)
  }

  /** The voters of each group in which this node votes and knows a leader. */
  #listCurrentVoters(): Member[][] {
    return this.#listGroups()
      .filter(({ core }) => core.leader !== undefined && !isJoint(core.configuration))
      .filter(({ core }) => core.configuration.voters.includes(this.#node.id))
      .map(({ core }) => listVoters(core.configuration))
  }

  #createReport(): FounderReport | undefined {
    const { id, storage } = this.#node
    const { founders } = storage.identity
    // Once an entry has been applied, the directory is on the disk, and no restart forgets it.
    const isDurable = this.#own!.driver.appliedIndex > 0
    if (!isDurable || !founders.some((founder) => founder.id === id)) return undefined
    if (!this.#state.needsReport(this.#clusterId, id)) return undefined
    const groups = storage.groups.filter((name) => {
      const configuration =
        this.#groups.get(name)?.core.configuration ?? this.#node.peers.configurations.get(name)
      return name !== directoryName && configuration?.members.length !== 0
    })
    return { id, founderCount: founders.length, groups }
  }

  async #ask(groups: readonly string[], report: FounderReport | undefined): Promise<void> {
    if (this.#isAsking) return
    this.#isAsking = true
    const { leader, configuration } = this.#own!.driver.core
    const isCurrent = leader !== undefined && configuration.voters.includes(this.#node.id)
    // A node that has been removed knows no leader, so it never proposes its outdated view.
    const proposal = this.#listCurrentVoters()[0] ?? (isCurrent && listVoters(configuration))
    const request = { groups, ...(report && { report }), ...(proposal && { proposal }) }
    const response = await this.#callLeader(request)
    for (const [name, members] of response?.groups ?? []) {
      this.#groups.get(name)?.setFirstMembers(members)
    }
    this.#isAsking = false
  }

  /** Gives up instead of failing, because a group's change must not depend on the directory. */
  async #changeVoters(voters: readonly Member[]): Promise<void> {
    const { id, settings, peers } = this.#node
    const { clock, electionTimeoutMs, heartbeatMs } = settings
    const deadlineMs = clock.monotonic() + maxChangeTimeouts * electionTimeoutMs
    this.start()
    while (!this.#isClosed && clock.monotonic() < deadlineMs) {
      if ((await this.#callLeader({ voters }))?.hasVoters === true) return
      const { configuration } = this.#own!.driver.core
      const isConnected = (one: string): boolean => one === id || peers.connected.has(one)
      if (configuration.voters.length > 0 && !hasQuorum(configuration, isConnected)) return
      await sleep(heartbeatMs / 2, clock)
    }
  }

  /** Asks all connected nodes if the leader is unknown, which also starts their directories. */
  async #callLeader(request: DirectoryRequest): Promise<DirectoryResponse | undefined> {
    const { peers, settings } = this.#node
    const { driver } = this.#own!
    if (driver.isLeader) return this.respond(request)
    const { leader = '' } = driver.core
    const bytes = encodeRequest('directory', '', request)
    const ids = peers.connected.has(leader) ? [leader] : [...peers.connected]
    return Promise.any(ids.map((id) => callPeer(this.#node, id, bytes, settings.electionTimeoutMs)))
      .then((response) => decodeJson(response) as DirectoryResponse)
      .catch(() => undefined)
  }

  /** Catches up with a change that did not wait, and undoes one that no group has completed. */
  #followGroups(nowMs: number): void {
    const { driver } = this.#own!
    const [voters, ...others] = driver.isLeader ? this.#listCurrentVoters() : []
    const differs =
      voters !== undefined &&
      others.every((other) => keyOf(other) === keyOf(voters)) &&
      keyOf(voters) !== keyOf(driver.core.configuration.members) &&
      this.#state.isComplete(this.#clusterId)
    this.#differsSinceMs = differs ? Math.min(this.#differsSinceMs, nowMs) : Infinity
    const maxMs = maxDifferenceTimeouts * this.#node.settings.electionTimeoutMs
    if (differs && nowMs - this.#differsSinceMs >= maxMs) approachVoters(driver, voters)
  }
}

function keyOf(members: readonly Member[]): string {
  return members
    .map(({ id, address }) => `${id} ${address}`)
    .toSorted()
    .join()
}
