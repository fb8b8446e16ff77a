/** Checks the signals and replies that become durable against the effects that asked for them. */
import type { Content } from '../../src/core/commands.ts'
import type { Firing } from '../../src/core/state.ts'
import { decodeReply, type Reply } from '../../src/histories/protocol/history.ts'
import type { Operation } from './programs.ts'
import type { World } from './world.ts'

interface Sent {
  readonly operation: Operation
  /** Whether the target existed, or its start was sent earlier by the same workflow. */
  readonly mustFind: boolean
  reply?: Reply
}

export class MessageChecker {
  /** The texts of the stored signals. Each names its sender and has a rising number. */
  readonly storedSignals = new Set<string>()
  readonly #world: World
  readonly #firings: ReadonlyMap<string, Firing>
  readonly #succeededIds: ReadonlySet<string>
  /** By tag, which is also the text of a signal and the payload of a child. */
  readonly #sent = new Map<string, Sent>()
  /** Both by sender and target. */
  readonly #starts = new Set<string>()
  readonly #lastNumbers = new Map<string, number>()

  constructor(
    world: World,
    firings: ReadonlyMap<string, Firing>,
    succeededIds: ReadonlySet<string>,
  ) {
    this.#world = world
    this.#firings = firings
    this.#succeededIds = succeededIds
  }

  /** The command may be obsolete, and then a later attempt repeats its effects. */
  beforeAppend({ effects }: Content<'append'>): void {
    for (const operation of effects) {
      if (operation.kind !== 'start' && operation.kind !== 'signal') continue
      const { tag, id } = operation
      const pair = `${tag.split(' ')[0]} ${id}`
      const mustFind = this.#firings.has(id) || this.#starts.has(pair)
      if (!this.#sent.has(tag)) this.#sent.set(tag, { operation, mustFind })
      if (operation.kind === 'start') this.#starts.add(pair)
    }
  }

  onStored(id: string, text: string): void {
    const world = this.#world
    const reply = decodeReply(text)
    world.trace.add(id, `gets ${JSON.stringify(text)}`)
    if (reply !== undefined) return this.#onReply(id, reply)
    world.check(!this.storedSignals.has(text), 'a signal is stored once', id)
    this.storedSignals.add(text)
    const sent = this.#sent.get(text)
    if (sent === undefined) return
    world.check(sent.operation.id === id, 'a signal reaches its target', id)
    world.check(sent.reply === undefined, 'a message has no effect after its reply', id)
    const [sender, number] = text.split(' ')
    const isInOrder = Number(number) > (this.#lastNumbers.get(`${sender} ${id}`) ?? 0)
    world.check(isInOrder, 'the signals of one sender to one target keep their order', id)
    this.#lastNumbers.set(`${sender} ${id}`, Number(number))
  }

  #onReply(id: string, reply: Reply): void {
    const world = this.#world
    const sent = this.#sent.get(reply.tag)!
    const isFirst = sent.reply === undefined && reply.tag.startsWith(`${id} `)
    world.check(isFirst, 'an effect gets one reply', id)
    world.check(this.#isTrue(sent, reply), 'a reply is true', sent.operation.id)
    world.count(`${reply.kind} replies`)
    sent.reply = reply
  }

  #isTrue({ operation, mustFind }: Sent, { kind, result }: Reply): boolean {
    const { id, tag } = operation
    const hasEnded = this.#succeededIds.has(id)
    if (operation.kind === 'signal') {
      if (this.storedSignals.has(tag)) return kind === 'done'
      return kind === 'closed' ? hasEnded : kind === 'missing' && !mustFind
    }
    const child = this.#firings.get(id)
    if (child?.payload !== tag) return kind === 'taken' && child !== undefined
    if (operation.isDetached) return kind === 'done'
    return kind === 'ended' && hasEnded && result === `result of ${id}`
  }
}
