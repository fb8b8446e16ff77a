/** Follows the durable commands of all partitions, and checks ids, tokens and limits across them. */
import { callName } from '../../src/core/call-ids.ts'
import type { Command, Content } from '../../src/core/commands.ts'
import { emptyLayout, indexOf, ownerOf } from '../../src/core/partitions/layout.ts'
import { partitionOfFiring } from '../../src/core/partitions/state.ts'
import type { Firing, Job, State } from '../../src/core/state.ts'
import { partitionOfToken } from '../../src/protocol/partition-map.ts'
import { MessageChecker } from './message-checker.ts'
import { jobs, limitsInCode } from './programs.ts'
import type { World } from './world.ts'

export class Checker {
  readonly messages: MessageChecker
  /** The first firing of each id. */
  readonly firings = new Map<string, Firing>()
  readonly succeededIds = new Set<string>()
  /** The ids that must have succeeded before an id starts. */
  readonly predecessors = new Map<string, readonly string[]>()
  onNewId: (id: string) => void = () => {}
  readonly #world: World
  readonly #states: State[] = []
  readonly #tokens = new Set<number>()
  /** By the name of a limit. */
  readonly #lastTokens = new Map<string, number>()

  constructor(world: World) {
    this.#world = world
    this.messages = new MessageChecker(world, this.firings, this.succeededIds)
  }

  /** Whether every partition has the job's limit, and sends its new ids to partition 0. */
  isGathered(job: string): boolean {
    return this.#states.every(
      ({ partition }) =>
        partition && indexOf(partition.layout).families.get(job)?.isGathered === true,
    )
  }

  watch(index: number, state: State): void {
    this.#states[index] = state
    state.listeners.add({
      onDurableEnqueued: (firing) => this.#onCreated(index, firing),
      onFiring: (firing) => this.#onChanged(firing),
      onSignal: ({ key, history }) => this.messages.onStored(key, history!.signals.at(-1)!.text),
    })
  }

  /** @param apply applies the command to the partition's follower. */
  follow(index: number, { kind, content }: Command, apply: () => number): void {
    const state = this.#states[index]!
    const { lastFiringId } = state
    this.#world.count(`${kind} commands`)
    if (kind === 'append') this.messages.beforeAppend(content as Content<'append'>)
    const result = apply()
    if (result === 0) return
    if (kind === 'call' && result > lastFiringId && !state.firings.get(result)!.history)
      this.#onCreated(index, state.firings.get(result)!)
    else if (kind === 'start') this.#onStarted(index, content as Content<'start'>)
    else if (kind === 'layout') {
      const { version, turns } = content as Content<'layout'>
      this.#world.trace.add('', `partition ${index} has layout ${version}`)
      if (turns.some(({ holder = 0 }) => holder > 0)) this.#world.count('turns')
    }
  }

  #onCreated(index: number, firing: Firing): void {
    const [world, { id, key, history }] = [this.#world, firing]
    const first = this.firings.get(key)
    world.trace.add(key, `is created in partition ${index}`)
    world.check(partitionOfFiring(id) === index, 'the id of a firing names its partition', key)
    if (first === undefined) {
      const { layout = emptyLayout } = this.#states[index]!.partition ?? {}
      const { name } = firing.job
      // A receipt may hold the id of a workflow in an earlier owner.
      const isOwner = name === jobs.w || ownerOf(layout, name, callName(name, key)) === index
      world.check(isOwner, 'an earlier owner takes no new id', key)
      this.firings.set(key, firing)
      return this.onNewId(key)
    }
    const isNextGeneration = (history?.generation ?? 0) > 0 && partitionOfFiring(first.id) === index
    world.check(isNextGeneration, 'an id is used once, in one partition', key)
  }

  #onChanged({ key, phase, history }: Firing): void {
    if (phase === 'succeeded' && history?.isContinued !== true) this.succeededIds.add(key)
    this.#world.check(phase !== 'dead', 'no work runs out of attempts', key)
  }

  #onStarted(index: number, { run, token }: Content<'start'>): void {
    const world = this.#world
    const state = this.#states[index]!
    const { key, job } = state.leases.open.get(run)!.firing
    const layout = this.#states[0]!.partition?.layout
    world.trace.add(key, `starts in partition ${index}`)
    world.check(!this.#tokens.has(token), 'a token is unique', key)
    this.#tokens.add(token)
    const named = layout === undefined ? 0 : partitionOfToken(indexOf(layout), token)
    world.check(named === index, 'a token names its partition', key)
    const isInOrder = (this.predecessors.get(key) ?? []).every((id) => this.succeededIds.has(id))
    world.check(isInOrder, 'the firings of a job with an order run in that order', key)
    const names = this.#listLimitedJobs(state, job)
    if (names.length === 0) return
    const runs = this.#states.flatMap(({ leases }) => [...leases.leased])
    const count = runs.filter(({ firing }) => names.includes(firing.job.name)).length
    // The firings that were active when their job got an order run together, as in one partition.
    const ownCount = state.leases.leased
      .values()
      .filter(({ firing }) => firing.job === job)
      .toArray().length
    const isEarly = job.policy.overlap === 'queue' && !this.predecessors.has(key)
    world.check(
      count <= (isEarly ? ownCount : job.policy.concurrency || 1),
      'a limit holds across partitions',
      key,
    )
    const limit = job.policy.group || job.name
    world.check(token > (this.#lastTokens.get(limit) ?? 0), 'tokens increase under a limit', key)
    this.#lastTokens.set(limit, token)
  }

  /**
   * Returns the jobs that share a limit with this one. A new limit binds a partition from the layout
   * that follows its definition, because a start may have been decided just before the definition.
   */
  #listLimitedJobs({ partition }: State, { name, policy }: Job): string[] {
    const unit = policy.group === '' ? `job ${name}` : `group ${policy.group}`
    const turn = partition?.layout.turns.find((one) => one.unit === unit)
    // For a job that was in the group before, that is only so from the first holder on.
    if (turn !== undefined && (name !== jobs.a || turn.holder !== undefined))
      return policy.group === '' ? [name] : [jobs.a, jobs.e]
    return name in limitsInCode ? [name] : []
  }
}
