/** The connection of a simulated remoting client. It replaces the listener and its sockets. */
import { isSetteeError } from '@settee/kit'
import { ConsumerGroups, Member } from '../../../../rocketmq/test/support/internals.ts'
import { mqError } from '../../../src/errors.ts'
import type { Broker } from '../../../src/server/broker.ts'
import type { Machine } from '../machine.ts'
import type { World } from '../world.ts'

/** What the listener keeps for one run of the queue. */
export interface Listener {
  readonly groups: ConsumerGroups
  readonly members: Set<Member>
}

const listeners = new WeakMap<Broker, Listener>()
const access = { requireGroup() {}, requireSubscription() {} }

/** Turns the errors that a client only retries into a refusal. */
export function refuseExpected(error: unknown): never {
  const { code } = error as { code?: string }
  const isExpected =
    code === 'EIO' ||
    ['SETTEE_MQ_REFUSED', 'SETTEE_MQ_NOT_FOUND', 'SETTEE_JOURNAL_CLOSED'].includes(code ?? '')
  throw isExpected ? mqError('SETTEE_MQ_BUSY', String(error)) : error
}

export class Connection {
  readonly #world: World
  readonly #machine: Machine
  readonly #id: string
  readonly #group: string
  #current: { readonly listener: Listener; readonly member: Member } | undefined
  #isClosed = false

  constructor(world: World, machine: Machine, id: string, group: string) {
    this.#world = world
    this.#machine = machine
    this.#id = id
    this.#group = group
  }

  /** Returns undefined if there is no response, or an error. The call may have taken effect. */
  async call<Value>(
    work: (listener: Listener, member: Member) => Promise<Value>,
  ): Promise<{ value: Value } | undefined> {
    if (this.#isClosed) return undefined
    const answer = await this.#machine.call(async (broker) => {
      const listener = this.#listenerOf(broker)
      if (this.#current?.listener !== listener) {
        const client = { id: this.#id, address: this.#id, access }
        this.#current = { listener, member: new Member(client, this.#group) }
      }
      const { member } = this.#current
      return { member, value: await work(listener, member).catch(refuseExpected) }
    })
    const isArriving = answer.kind === 'done' && !answer.value.member.hasLeft
    await this.#world.pause(20)
    return isArriving && !this.#world.strikes('lost answers', 0.02) ? answer.value : undefined
  }

  /** The next call makes a new connection. */
  break(): void {
    const { listener, member } = this.#current ?? {}
    this.#current = undefined
    if (listener === undefined || listener.groups.broker !== this.#machine.broker) return
    listener.members.delete(member!)
    listener.groups.leave(member!)
  }

  close(): void {
    this.#isClosed = true
    this.break()
  }

  #listenerOf(broker: Broker): Listener {
    const existing = listeners.get(broker)
    if (existing !== undefined) return existing
    const groups = new ConsumerGroups(broker, (text) => this.#world.trace.add('', text))
    const tick = (): void => {
      broker.store.clock.after(1000, tick)
      try {
        groups.tick()
      } catch (error) {
        this.#world.check(isSetteeError(error), 'no error is unexpected', String(error))
      }
    }
    tick()
    listeners.set(broker, { groups, members: new Set() })
    return listeners.get(broker)!
  }
}
