/**
 * A model of the queue, and the messages that transactions send to it through the real branches. A
 * message must be stored if and only if its transaction commits, and in the order of joining.
 */
import { sleep, type Clock } from '@settee/kit'
import type { Chance } from '@settee/sim/chance'
import { createCarriedJoin, defineBranch } from '../../src/client/function-branch.ts'
import type { ResourceHost } from '../../src/client/resource.ts'
import type { Monitor } from './monitor.ts'

export interface Message {
  readonly xid: string
  readonly id: string
}

const resourceId = 'mq:bank'

export class MessageQueue {
  /** Messages that the coordinator has stored without their producer. */
  handedOverCount = 0
  /** Transactions whose held branches were registered after all, behind those that joined later. */
  readonly fallbacks = new Set<string>()
  readonly #monitor: Monitor
  readonly #chance: Chance
  /** The ids by xid. */
  readonly #sent = new Map<string, string[]>()
  readonly #stored = new Map<string, Set<string>>()

  constructor(monitor: Monitor, chance: Chance) {
    this.#monitor = monitor
    this.#chance = chance
  }

  /** Adds a process's producer, and returns its function that sends in the running transaction. */
  addProducer(resources: ResourceHost): (xid: string) => Promise<void> {
    const confirm = (message: Message): Promise<void> => this.store(message, resources.clock)
    defineBranch({ resources }, { name: resourceId, confirm })
    const join = createCarriedJoin({ resources }, resourceId)
    return (xid) => {
      const ids = this.#sent.get(xid) ?? []
      const id = `m${ids.length}`
      this.#sent.set(xid, [...ids, id])
      return join({ xid, id }, { lane: 'events', requiredRight: ['send', 'events'] })
    }
  }

  /** It may fail before or after it has stored the message, and stops if `clock`'s process dies. */
  async store({ xid, id }: Message, clock: Clock): Promise<void> {
    await sleep(this.#chance.between(0, 10), clock)
    if (this.#chance.happens(0.05)) throw new Error('the queue is busy')
    const isCommitted = this.#monitor.knownOf(xid).decision === 'commit'
    this.#monitor.check(isCommitted, 'a message follows its commit', id, xid)
    this.#stored.set(xid, new Set(this.#stored.get(xid)).add(id))
    await sleep(this.#chance.between(0, 10), clock)
    if (this.#chance.happens(0.05)) throw new Error('the queue did not confirm the message')
  }

  checkEnd(): void {
    for (const [xid, sent] of this.#sent) {
      if (this.#monitor.knownOf(xid).decision !== 'commit') continue
      const stored = [...(this.#stored.get(xid) ?? [])]
      const text = `${sent.join()} were sent, ${stored.join() || 'none'} stored`
      this.#monitor.check(stored.length === sent.length, 'a commit has its messages', text, xid)
      const isInOrder = this.fallbacks.has(xid) || stored.join() === sent.join()
      this.#monitor.check(isInOrder, 'messages keep their order', text, xid)
    }
  }
}
