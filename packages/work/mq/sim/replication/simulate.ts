/**
 * Simulates three nodes, any of which may become leader. Every node that believes it leads is sent
 * messages. Each leader must have every message that any leader has confirmed, and in the end all
 * three replicas must be in sync and identical. Bits flip on one node, in records that another
 * member also has.
 */
import path from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { inspectFile } from '@settee/journal/internal/damage'
import { isSetteeError } from '@settee/kit'
import type { SeedResult } from '@settee/sim/seeded-world'
import { isLogFile } from '../../src/replication/replica-directory.ts'
import { includes } from '../../src/core/in-sync-set.ts'
import { blankEnvelope } from '../../src/protocol/message.ts'
import type { Broker } from '../../src/server/broker.ts'
import { Node } from './node.ts'
import { hasSecondCopy } from './second-copy.ts'
import { World } from './world.ts'

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new World(seed)
  const nodes = new Nodes(world)
  world.spawn(nodes.live())
  return world.run(() => nodes.goal)
}

class Nodes {
  goal = 'all replicas become in sync and identical'
  readonly #world: World
  readonly #all: Node[] = []
  /** The ids of the confirmed messages of the topic `kept`, by offset. */
  readonly #answered = new Map<number, string>()
  #sentCount = 0
  /** The node on which bits flip, and the bytes that they were in, by file. */
  #flipping: Node | undefined
  readonly #flipped = new Map<string, number[]>()

  constructor(world: World) {
    this.#world = world
    for (const name of 'abc') this.#all.push(new Node(world, name, this.#all))
  }

  async live(): Promise<void> {
    const world = this.#world
    if (world.strikes('restores', 1)) await this.#restore(world.chance.pick(this.#all))
    for (const node of this.#all) world.spawn(node.start())
    for (
      ;
      !world.isCalm || !this.#isWhole() || !(await this.#isSound());
      await world.pause(world.isCalm ? 500 : 60)
    ) {
      this.#elect()
      await this.#strike(world.chance.pick(this.#all))
      for (const { broker } of world.isCalm ? [] : this.#all) {
        if (broker !== undefined) this.#send(broker).catch(() => world.count('refusals'))
      }
    }
    await this.#audit(this.#leader!.broker!, false)
    if (this.#leader!.broker!.state.firstSegment > 1) world.count('runs with retention')
    this.goal = ''
  }

  get #leader(): Node | undefined {
    return this.#all.find(({ self }) => self.id === this.#world.leader?.id)
  }

  async #restore(node: Node): Promise<void> {
    const broker = node.createBroker(node.files)
    await broker.start()
    for (let i = 0; i < 20; i++) await this.#send(broker)
    await broker.stop()
    this.#world.recorded = { history: 'old:0', members: [{ id: 'gone', address: 'z' }], index: 0 }
  }

  #elect(): void {
    const world = this.#world
    if (this.#leader !== undefined && !world.strikes('wrong guesses', 0.015)) return
    const node = world.chance.pick(this.#all)
    if (node.mayLead) world.spawn(node.replication().then(() => this.#auditLeader(node)))
  }

  async #strike(node: Node): Promise<void> {
    const world = this.#world
    for (const how of ['kills', 'power losses'] as const) {
      if (world.strikes(how, 0.015)) node.crash(how)
      if (world.strikes(how, 0.002)) for (const one of this.#all) one.crash(how)
    }
    if (world.strikes('partitions', 0.015)) {
      node.cutUntilMs = world.nowMs + world.chance.between(0, 2000)
    }
    const isSpare = this.#all.some((one) => one !== node && this.#isMember(one))
    // After a bit flip, the other disks may have the only intact bytes.
    const mayGo = isSpare && (this.#flipped.size === 0 || node === this.#flipping)
    if (mayGo && world.strikes('lost disks', 0.01)) node.crash('lost disks')
    if (world.faults.has('bit flips') && node === (this.#flipping ??= node))
      await this.#flipBit(node)
  }

  async #flipBit(node: Node): Promise<void> {
    const world = this.#world
    const names = this.#logFilesOf(node)
    if (names.length === 0 || !world.strikes('bit flips', 0.12)) return
    const name = world.chance.pick(names)
    const bytes = node.files.content(name)
    const start = name.endsWith('.log') && !world.chance.happens(0.05) ? 4096 : 0
    const end = name.endsWith('.log') && start === 0 ? 32 : bytes.findLastIndex(Boolean) + 1
    if (end <= start) return
    const at = world.chance.integer(start, end - 1)
    const flippedOffsets = this.#flipped.get(name) ?? []
    if (flippedOffsets.includes(at)) return
    const otherFiles = this.#all
      .filter(
        (other) => other !== node && this.#isMember(other) && other.files.names.includes(name),
      )
      .map((other) => other.files.content(name))
    const flip = { name: path.basename(name), bytes, at, flippedOffsets }
    if (!(await hasSecondCopy(flip, otherFiles))) return
    node.files.flipBit(name, at, world.chance.integer(0, 7))
    this.#flipped.set(name, [...flippedOffsets, at])
    world.trace.add('', `a bit flips on ${node.self.id} in ${name} at ${at}`)
    for (const one of this.#all) one.expectDamage()
  }

  #logFilesOf({ files }: Node): string[] {
    return files.names.filter((name) => isLogFile(path.basename(name)))
  }

  /** An unused segment has no data to lose, and is repaired once it has data. */
  async #isSound(): Promise<boolean> {
    for (const { files } of this.#all) {
      for (const name of files.names.filter((one) => this.#flipped.has(one))) {
        const bytes = files.content(name)
        if (name.endsWith('.log') && bytes[4096] === 0) continue
        if ((await inspectFile(path.basename(name), bytes)).ranges.length > 0) return false
      }
    }
    return true
  }

  /** No group consumes `noise`, so retention removes segments and copies `kept` forward. */
  async #send(broker: Broker): Promise<void> {
    const world = this.#world
    const id = `m${++this.#sentCount}`
    if (!broker.state.subscriptionOf('kept', 'idle'))
      await broker.admin.subscribe('kept', 'idle', {})
    const send = (topic: string, sizeBytes: number) =>
      broker.send({ ...blankEnvelope, topic, id, body: Buffer.alloc(sizeBytes, id) })
    const noiseBytes = world.chance.pick([1, 1, 200, 1500])
    const [{ offset }] = await Promise.all([send('kept', 4), send('noise', noiseBytes)])
    world.check(!this.#answered.has(offset), 'an offset is assigned once', id)
    world.count('answers')
    this.#answered.set(offset, id)
  }

  async #auditLeader(node: Node): Promise<void> {
    if (node === this.#leader && node.broker !== undefined)
      await this.#audit(node.broker, this.#flipped.size > 0)
  }

  /** @param mayBeDamaged whether the node with the intact bytes may be down. */
  async #audit({ store, state }: Broker, mayBeDamaged: boolean): Promise<void> {
    const [offsets, topic] = [[...this.#answered.keys()], state.topics.get('kept')]
    const found = topic && (await store.messagesAt(topic, offsets).catch(() => undefined))
    // It may have failed meanwhile.
    if (store.journal.stats().state === 'failed') return
    for (const [i, offset] of offsets.entries()) {
      const [id, one] = [this.#answered.get(offset)!, found?.[i]]
      if (mayBeDamaged && isSetteeError(one, 'SETTEE_JOURNAL_CORRUPT')) continue
      this.#world.check(
        !(one instanceof Error) && one?.id === id,
        'confirmed messages are kept',
        id,
      )
    }
  }

  #isMember({ replicaId }: Node): boolean {
    return includes(this.#world.recorded?.members ?? [], replicaId)
  }

  /** Without the flipped bytes: those that no checksum covers are never repaired. */
  #contentOf({ files }: Node, name: string): Uint8Array {
    const flipped = this.#flipped.get(name)
    const bytes = flipped ? files.content(name).slice() : files.content(name)
    for (const at of flipped ?? []) bytes[at] = 0
    return bytes
  }

  #isWhole(): boolean {
    if (!this.#leader?.broker || !this.#all.every((one) => this.#isMember(one))) return false
    const [first, ...others] = this.#all.map(
      (node) => new Map(this.#logFilesOf(node).map((name) => [name, this.#contentOf(node, name)])),
    )
    return others.every((other) => isDeepStrictEqual(other, first))
  }
}
