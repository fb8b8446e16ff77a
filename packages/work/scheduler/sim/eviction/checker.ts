/** Knows what has been acknowledged and what is durable, and checks histories against that. */
import type { Command, Content } from '../../src/core/commands.ts'
import type { Firing, State } from '../../src/core/state.ts'
import type { StoredSignal } from '../../src/protocol/durable.ts'
import { decodeReply } from '../../src/histories/protocol/history.ts'
import { entryOf, idOfSignal, jobs, payloadOf, signalOf } from './contents.ts'
import { OrderModel, type Order } from './order-model.ts'
import type { World } from './world.ts'

export interface History {
  readonly key: string
  readonly generation: number
  readonly payload: string
  readonly entries: readonly string[]
  readonly signals: readonly StoredSignal[]
}

/** A backup copies these facts, and a restore goes back to them. */
export class Facts {
  /** The acknowledged number of entries, by key and generation. */
  readonly entryCounts = new Map<string, number>()
  /** The acknowledged signal ids, by key. */
  readonly signalIds = new Map<string, Set<string>>()
  /** The key of each open saga and workflow, by its firing id. */
  readonly open = new Map<number, string>()
  /** The ids of the ended firings that the archive lacks. */
  readonly unarchived = new Set<number>()
  readonly mails = new Map<string, 'waiting' | 'started' | 'cancelled'>()
  readonly orders = new Map<number, Order>()
}

export class Checker {
  facts = new Facts()
  /** The number of durable commands that cancel or retry. */
  changeCount = 0
  readonly #world: World

  constructor(world: World) {
    this.#world = world
  }

  addSignal(key: string, signalId: string): void {
    const { signalIds } = this.facts
    signalIds.set(key, (signalIds.get(key) ?? new Set<string>()).add(signalId))
  }

  /** Call this before a history is requested. The result checks it. */
  expect(key: string): (history: History) => void {
    const signalIds = [...(this.facts.signalIds.get(key) ?? [])]
    const entryCounts = [0, 1].map((one) => this.facts.entryCounts.get(`${key} ${one}`) ?? 0)
    return (history) => {
      const ids = this.checkContents(history)
      const hasEntries = history.entries.length >= entryCounts[history.generation]!
      this.#world.check(hasEntries, 'no acknowledged entry is lost', key)
      const hasSignals = signalIds.every((id) => ids.includes(id))
      this.#world.check(hasSignals, 'no acknowledged signal is lost', key)
    }
  }

  /** Returns the ids of the signals and the tags of the replies. */
  checkContents({ key, generation, payload, entries, signals }: History): string[] {
    const check = (holds: boolean, invariant: string) => this.#world.check(holds, invariant, key)
    check(payload === payloadOf(key), 'a payload is unchanged')
    const isRight = (text: string, index: number) => text === entryOf(key, generation, index)
    check(entries.every(isRight), 'entries are unchanged')
    const ids = signals.map(({ text }) => {
      const tag = decodeReply(text)?.tag
      check(tag !== undefined || text === signalOf(key, idOfSignal(text)), 'signals are unchanged')
      return tag ?? idOfSignal(text)
    })
    check(new Set(ids).size === ids.length, 'a signal or reply is stored once')
    return ids
  }

  onEnqueued({ id, key }: Firing): void {
    const isOpen = this.facts.open.values().some((one) => one === key)
    this.#world.check(!isOpen, 'an id has one open firing', key)
    this.facts.open.set(id, key)
  }

  onEnded({ id }: Firing): void {
    this.facts.open.delete(id)
    this.facts.unarchived.add(id)
  }

  /** Call this for each durable command, with the state after it. */
  onCommand(state: State, command: Command, result: number): void {
    const [{ leases }, { kind, content }, { mails, orders }] = [state, command, this.facts]
    new OrderModel(this.#world, orders).apply(state, command, result)
    if (kind === 'cancel' || kind === 'retry') this.changeCount++
    this.#world.count(`${kind} commands`)
    if (kind === 'call') {
      const { job, key } = content as Content<'call'>
      if (job === jobs.mail && !mails.has(key)) mails.set(key, 'waiting')
    } else if (kind === 'cancel' && (content as Content<'cancel'>).job === jobs.mail) {
      for (const key of mails.keys()) mails.set(key, 'cancelled')
    } else if (kind === 'start') {
      const { firing } = leases.open.get((content as Content<'start'>).run) ?? {}
      if (firing?.job.name !== jobs.mail || firing.stop !== '') return
      const isCancelled = mails.get(firing.key) === 'cancelled'
      this.#world.check(!isCancelled, 'a cancelled job does not start', firing.key)
      mails.set(firing.key, 'started')
    }
  }
}
