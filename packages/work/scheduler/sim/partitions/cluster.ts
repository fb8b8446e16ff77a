/** The nodes and leaders. The real `balance` plans the leaders, and a model of the leases follows it. */
import { balance, type Assignment } from '@settee/cluster/internal/partitions'
import { defaultLimits } from '../../src/core/limits.ts'
import { indexOf } from '../../src/core/partitions/layout.ts'
import type { SchedulerLimits } from '../../src/server/scheduler.ts'
import { Leader, type LeaderOptions } from './leader.ts'
import { Network } from './network.ts'
import { Node } from './node.ts'
import { rememberedCalls, Storage, type JournalChecker } from './storage.ts'
import type { World } from './world.ts'

const roundMs = 300

interface ClusterOptions extends Pick<LeaderOptions, 'addModules'> {
  readonly limits?: Partial<SchedulerLimits>
}

export class Cluster<Checker extends JournalChecker = JournalChecker> {
  readonly checker: Checker
  readonly network: Network
  readonly storages: Storage[] = []
  nodes: Node[] = []
  /** The number of partitions that the operator has asked for. */
  wantedCount = 1
  /** Whether the last round has found every partition on its planned node. */
  isSettled = false
  /** Until then a deposed leader may answer. */
  deposedUntilMs = -1
  /** They are called when the leader of partition 0 gets its first layout. */
  readonly onPartitioned = new Set<() => void>()
  readonly #world: World
  readonly #limits: SchedulerLimits
  readonly #addModules: LeaderOptions['addModules']
  readonly #leaders: Leader[] = []
  #deposed: Leader[] = []
  #plan: readonly Assignment[] = []
  #nodeCount = 0

  constructor(world: World, checker: Checker, { limits, addModules }: ClusterOptions = {}) {
    const { chance } = (this.#world = world)
    this.checker = checker
    this.#addModules = addModules
    this.network = new Network(world, (from, partition) => this.#route(from, partition))
    this.#limits = {
      ...defaultLimits,
      silenceMs: 2500,
      rememberedCalls,
      maxEvicted: 1000,
      evictAfterMs: chance.pick([0, 1]),
      evictionTuning: { leadMs: 600, minWaitMs: 700, minIdleMs: 0 },
      ...limits,
    }
    for (let count = chance.integer(2, 3); count > 0; count--) this.#addNode()
    this.#lead(0, this.nodes[0]!)
    this.#runRound()
  }

  leaderOf(partition: number): Leader | undefined {
    const leader = this.#leaders[partition]
    return leader?.status === 'leading' ? leader : undefined
  }

  /** Returns the number of partitions that each node leads, that of the main node first. */
  countLeaders(): number[] {
    const main = this.#leaders[0]!.node
    return [main, ...this.nodes.filter((node) => node !== main)].map(
      (node) => this.#leaders.filter((leader) => leader.node === node).length,
    )
  }

  #route(from: Node, partition: number): Leader | undefined {
    const old = this.#deposed.find((one) => one.index === partition && one.status === 'deposed')
    const isMisled = old !== undefined && (old.node === from || this.#world.chance.happens(0.4))
    return isMisled ? old : this.leaderOf(partition)
  }

  readonly #runRound = (): void => {
    const world = this.#world
    world.queue.after(world.chance.between(0.5, 1) * roundMs, this.#runRound)
    this.#injectFaults()
    const layout = this.storages[0]!.state.partition?.layout
    for (const node of this.nodes)
      if (layout && !(node.map && world.strikes('stale maps', 0.85))) node.map = indexOf(layout)
    if (!this.#leaders[0]!.hasLease) this.#lead(0, world.chance.pick(this.nodes))
    this.#leaders[0]!.partition.manager!.wantedCount = this.wantedCount
    this.#place(layout?.journalIds.length ?? 1)
  }

  #place(count: number): void {
    const world = this.#world
    const eligible = this.nodes.filter((one) => !one.isDrained && one.isolatedUntilMs < world.nowMs)
    const holders = Array.from({ length: count }, (_, partition) =>
      this.#leaders[partition]?.hasLease ? this.#leaders[partition].node.id : '',
    )
    this.#plan = balance({
      mainNode: holders[0]!,
      nodes: (eligible.length > 0 ? eligible : this.nodes).map(({ id }) => id),
      leaders: holders,
      previous: this.#plan,
      canRun: () => true,
    })
    const isPlanned = this.#plan.every(({ leader }, partition) => leader === holders[partition])
    this.isSettled = isPlanned && eligible.length === this.nodes.length
    for (const [partition, { leader, standby }] of this.#plan.entries()) {
      // The standby may win a vacant lease.
      const id = !world.isCalm && standby !== '' && world.chance.happens(0.1) ? standby : leader
      const node = this.nodes.find((one) => one.id === id)!
      if (holders[partition] === '') this.#lead(partition, node)
      else if (holders[partition] !== leader && world.chance.happens(0.6))
        this.#move(partition, node)
    }
  }

  #move(partition: number, node: Node): void {
    const old = this.leaderOf(partition)
    if (old === undefined) return
    this.#world.count('moves')
    const takeOver = (): void => {
      if (node.isAlive && !this.#leaders[partition]!.hasLease) this.#lead(partition, node)
    }
    this.#world.spawn(old.resign().then(takeOver))
  }

  #lead(index: number, node: Node): void {
    this.#world.trace.add('', `${node.id} leads partition ${index}`)
    const leader = (this.#leaders[index] = new Leader({
      world: this.#world,
      index,
      node,
      storage: (this.storages[index] ??= new Storage(index, this.checker)),
      limits: this.#limits,
      addModules: this.#addModules,
      connect: (isAlive) => this.network.connect(node, isAlive),
      mayFail: (one) => this.#mayFail(one),
    }))
    if (index > 0) return
    const { state } = leader.scheduler
    state.listeners.add({
      onLayoutApplied: () => {
        node.map = indexOf(state.partition!.layout)
        queueMicrotask(() => this.onPartitioned.forEach((notify) => notify()))
      },
    })
  }

  #mayFail(leader: Leader): void {
    const world = this.#world
    if (world.strikes('node crashes', 0.005)) return this.#crash(leader.node)
    if (leader.status !== 'leading' || !world.strikes('deposed leaders', 0.007)) return
    const lifetimeMs = world.chance.between(500, 3000)
    leader.end('deposed')
    this.#deposed = [leader, ...this.#deposed.filter(({ status }) => status === 'deposed')]
    this.deposedUntilMs = Math.max(this.deposedUntilMs, world.nowMs + lifetimeMs)
    world.queue.after(lifetimeMs, () => leader.end('dead'))
  }

  #injectFaults(): void {
    const world = this.#world
    const { chance } = world
    const node = chance.pick(this.nodes)
    if (world.strikes('isolated nodes', 0.05))
      node.isolatedUntilMs = world.nowMs + chance.between(300, 3000)
    if (world.strikes('drains', 0.06)) {
      node.isDrained = true
      world.queue.after(chance.between(500, 3000), () => (node.isDrained = false))
    }
    if (this.nodes.length < 4 && !world.isCalm && chance.happens(0.02)) this.#addNode()
    if (world.strikes('pauses', 0.05))
      chance.pick(this.#leaders).partition.pause.begin('backup', chance.between(100, 2000))
  }

  #addNode(): void {
    const world = this.#world
    const offsetMs = world.strikes('wrong clocks', 0.5) ? world.chance.integer(-1500, 1500) : 0
    this.isSettled = false
    this.nodes.push(new Node(`node-${++this.#nodeCount}`, offsetMs))
  }

  /** The last node is replaced at once. */
  #crash(node: Node): void {
    const world = this.#world
    world.trace.add('', `${node.id} crashes`)
    node.isAlive = false
    this.nodes = this.nodes.filter((one) => one !== node)
    for (const leader of [...this.#leaders, ...this.#deposed])
      if (leader.node === node && leader.status !== 'dead') leader.end('dead')
    for (const notify of node.onDeath) notify()
    if (this.nodes.length === 0) this.#addNode()
    else if (world.chance.happens(0.8))
      world.queue.after(world.chance.between(200, 2000), () => this.#addNode())
  }
}
