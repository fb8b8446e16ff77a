/** Clients that call any member, and record each call in the group's history. */
import { isSetteeError } from '@settee/kit'
import type { RegisterInput, RegisterOutput } from '@settee/test-support/linearizability/registers'
import type { ReadMode } from '../../src/core/types.ts'
import type { Host, Replica } from './host.ts'
import type { Command } from './machine.ts'
import type { World } from '@settee/sim/raft/world'

export const keys = ['x', 'y'] as const
const definiteCodes = new Set(
  ['NOT_LEADER', 'NO_LEADER', 'BUSY', 'DISK_FULL', 'CLOSED'].map((code) => `SETTEE_RAFT_${code}`),
)

export class Clients {
  idleUntilMs = 0
  readonly #world: World
  readonly #hosts: readonly Host[]
  readonly #meanPauseMs: number
  /** The replica that must answer each open call. */
  readonly #open = new Map<number, Replica>()
  #callCount = 0
  #lastTimeUs = 0

  constructor(world: World, hosts: readonly Host[]) {
    this.#world = world
    this.#hosts = hosts
    this.#meanPauseMs = world.chance.pick([25, 60, 150])
    for (const host of hosts) host.onLeading = (replica) => void this.#compareLeaders(replica)
    this.#callSome()
  }

  /** Whether a running process has not answered a call. */
  get isWaiting(): boolean {
    return [...this.#open.values()].some(
      (replica) => replica.host.replicas.get(replica.group.name) === replica,
    )
  }

  /** Resolves with whether the call has succeeded. */
  write(replica: Replica, key: string, how: 'submit' | 'propose' = 'submit'): Promise<boolean> {
    const { chance } = this.#world
    const { group, machine } = replica
    const id = ++this.#callCount
    const input: RegisterInput = chance.happens(0.5)
      ? { type: 'write', key, value: id }
      : { type: 'cas', key, expected: machine.get(key), value: id }
    const command: Command = { id, input, padding: '.'.repeat(chance.pick([0, 0, 30, 700])) }
    if (how === 'submit') {
      const timeoutMs = chance.pick([1500, 1500, 1500, 5, 100])
      const kind = group.isLeader ? 'writes on leaders' : 'writes on other members'
      return this.#record(replica, id, input, kind, () => group.submit(command, { timeoutMs }))
    }
    const propose = (): Promise<RegisterOutput> =>
      new Promise((resolve, reject) =>
        group.propose(command, (error, result) => (error ? reject(error) : resolve(result!))),
      )
    return this.#record(replica, id, input, 'proposals', propose)
  }

  read(replica: Replica, key: string, mode: ReadMode): Promise<boolean> {
    const read = (): Promise<RegisterOutput> =>
      replica.group.read(() => replica.machine.get(key), { mode })
    const kind = `${mode} reads on ${replica.group.isLeader ? 'leaders' : 'other members'}`
    return this.#record(replica, ++this.#callCount, { type: 'read', key }, kind, read)
  }

  /** Reads from a node as soon as it continues, before it notices that it may have been replaced. */
  readOnWaking(host: Host): void {
    for (const replica of host.replicas.values()) {
      host.freezer.whenAwake(() => {
        for (const key of keys) void this.read(replica, key, this.#drawMode())
      })
    }
  }

  #drawMode(): ReadMode {
    return this.#world.hasLeaseReads && this.#world.chance.happens(0.7) ? 'lease' : 'quorum'
  }

  readonly #callSome = (): void => {
    const { chance, queue, nowMs, groups } = this.#world
    if (this.idleUntilMs === Infinity) return
    queue.after(chance.between(0, chance.pick([3, 3 * this.#meanPauseMs])), this.#callSome)
    if (nowMs < this.idleUntilMs) return
    const name = chance.pick(groups)
    const replicas = this.#hosts
      .filter((host) => host.isServing)
      .map((host) => host.replicas.get(name)!)
    const leaders = replicas.filter(({ group }) => group.isLeader)
    if (replicas.length === 0) return
    const replica = chance.pick(leaders.length > 0 && chance.happens(0.3) ? leaders : replicas)
    do {
      const key = chance.pick(keys)
      if (chance.happens(0.45)) void this.read(replica, key, this.#drawMode())
      else void this.write(replica, key, chance.happens(0.2) ? 'propose' : 'submit')
    } while (chance.happens(0.3))
  }

  /** A write on a new leader, and then a read on its predecessor, is the likeliest stale read. */
  async #compareLeaders(newer: Replica): Promise<void> {
    const findOlder = (): Replica | undefined =>
      this.#hosts
        .filter((host) => host.isServing && host !== newer.host)
        .map(({ replicas }) => replicas.get(newer.group.name)!)
        .find(({ group }) => group.isLeader)
    if (findOlder() === undefined) return
    await this.write(newer, 'x')
    const older = findOlder()
    if (older === undefined) return
    this.#world.count('calls while two nodes think they lead')
    await this.read(older, 'x', this.#world.hasLeaseReads ? 'lease' : 'quorum')
  }

  async #record(
    replica: Replica,
    id: number,
    input: RegisterInput,
    kind: string,
    call: () => Promise<RegisterOutput>,
  ): Promise<boolean> {
    const [world, { auditor, host }] = [this.#world, replica]
    const client = `call ${id} on ${host.name}`
    const operation = { client, input, start: this.#readTimeUs(), response: undefined }
    auditor.history.set(id, operation)
    this.#open.set(id, replica)
    try {
      const output = await call()
      auditor.history.set(id, { ...operation, response: { end: this.#readTimeUs(), output } })
      if (input.type !== 'read') auditor.onAcknowledged(id)
      world.count(kind)
      return true
    } catch (error) {
      const code = isSetteeError(error) ? error.code : String((error as Error).stack)
      const isDefinite = definiteCodes.has(code) || (host.disk.hasFailed && input.type === 'read')
      if (isDefinite) auditor.onRefused(id, code)
      const isExpected = isDefinite || code === 'SETTEE_RAFT_OUTCOME_UNKNOWN'
      world.check(isExpected, 'no error is unexpected', `${client}: ${code}`)
      world.count(isDefinite ? 'calls refused' : 'calls with an unknown outcome')
      return false
    } finally {
      this.#open.delete(id)
    }
  }

  /** Strictly increasing, so that the history keeps the order of events within one instant. */
  #readTimeUs(): number {
    this.#lastTimeUs = Math.max(this.#lastTimeUs + 1, Math.round(this.#world.nowMs * 1000))
    return this.#lastTimeUs
  }
}
