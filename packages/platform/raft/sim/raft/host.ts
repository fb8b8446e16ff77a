/** A machine that runs a node of the Raft library, with the groups of the simulation. */
import { isSetteeError, sleep } from '@settee/kit'
import type { RegisterOutput } from '@settee/test-support/linearizability/registers'
import { startRaftNode, type RaftGroup, type RaftNode } from '../../src/index.ts'
import type { RaftNodeOptions } from '../../src/index.ts'
import type { GroupAuditor } from './auditor.ts'
import { Machine, type Command } from './machine.ts'
import type { Network } from '@settee/sim/raft/network'
import { NodeHost } from '@settee/sim/raft/node-host'
import { lateGroupName, type World } from '@settee/sim/raft/world'

export interface Replica {
  readonly host: Host
  readonly group: RaftGroup<Command, RegisterOutput>
  readonly machine: Machine
  readonly auditor: GroupAuditor
}

export class Host extends NodeHost {
  /** The open groups of the running process. */
  replicas = new Map<string, Replica>()
  /** The group that is opened late. No client calls it. */
  lateGroup: RaftGroup<Command, RegisterOutput> | undefined
  onLeading: ((replica: Replica) => void) | undefined
  #node: RaftNode | undefined
  readonly #world: World
  readonly #auditors: ReadonlyMap<string, GroupAuditor>

  constructor(
    name: string,
    world: World,
    network: Network,
    auditors: ReadonlyMap<string, GroupAuditor>,
  ) {
    super(name, world, network)
    this.#world = world
    this.#auditors = auditors
  }

  /** Whether the process runs and has opened all groups. */
  get isServing(): boolean {
    return !this.freezer.isFrozen && this.replicas.size === this.#world.groups.length
  }

  get isLeading(): boolean {
    return this.replicas.values().some(({ group }) => group.isLeader)
  }

  /** Closes one group for a while. The node and its connections continue. */
  reopen(name: string, closedMs: number): void {
    const [node, { group }] = [this.#node!, this.replicas.get(name)!]
    this.#world.note(`${this.name} closes ${name} for ${Math.round(closedMs)} ms`)
    this.replicas.delete(name)
    const reopening = group
      .close()
      .then(() => sleep(closedMs, this.freezer.clock))
      .then(() => (this.#node === node ? this.#openGroup(node, name) : undefined))
    this.#watch(node, reopening)
  }

  protected async run(options: RaftNodeOptions, isCurrent: () => boolean): Promise<void> {
    const node = await startRaftNode(options)
    if (!isCurrent()) return
    this.onStarted(node)
    this.#node = node
    const { groups, lateGroupMs, chance } = this.#world
    for (const name of groups) await this.#openGroup(node, name)
    if (lateGroupMs < Infinity) {
      const delayMs = Math.max(lateGroupMs - this.#world.nowMs, 0) + chance.between(0, 1000)
      this.after(delayMs, () => this.#watch(node, this.#openLateGroup(node)))
    }
    const cause = await node.stopped
    if (cause !== undefined) throw cause
  }

  protected forgetProcess(): void {
    this.#node = undefined
    this.replicas = new Map()
    this.lateGroup = undefined
  }

  #watch(node: RaftNode, opening: Promise<void>): void {
    opening.catch((error: unknown) => {
      // A node that is stopping reports its own cause.
      if (this.#node === node && !isSetteeError(error, 'SETTEE_RAFT_CLOSED')) this.onFailure(error)
    })
  }

  async #openLateGroup(node: RaftNode): Promise<void> {
    if (this.#node !== node) return
    const machine = new Machine(this.name, this.#auditors.get(lateGroupName)!, 0)
    const group = await node.openGroup(lateGroupName, machine)
    if (this.#node === node) this.lateGroup = group
  }

  async #openGroup(node: RaftNode, name: string): Promise<void> {
    const [{ replicas }, auditor] = [this, this.#auditors.get(name)!]
    const { snapshotBytes, snapshotAfterBytes } = this.#world
    const machine = new Machine(this.name, auditor, snapshotBytes)
    const group = await node.openGroup(name, machine, { snapshotAfterBytes })
    const replica = { host: this, group, machine, auditor }
    replicas.set(name, replica)
    group.onChange(() => {
      if (group.isLeader) this.after(0, () => this.onLeading?.(replica))
    })
  }
}
