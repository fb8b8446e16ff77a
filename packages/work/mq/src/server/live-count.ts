/** A shared limit on something that is not stored, such as connections or waiting requests. */
import { Tally } from '../core/tally.ts'
import { mqError } from '../errors.ts'
import { capacityOf, describeRefusal, type SharedLimit } from './shares.ts'
import { mqMessages } from '../message-catalog.ts'

type Wording = Omit<SharedLimit, 'limit' | 'total'>

interface Host {
  readonly limits: { readonly maxReceives: number }
  readonly liveCounts: Map<string, LiveCount>
}

export class LiveCount {
  readonly tally: Tally = new Tally()
  readonly #readLimit: () => number
  readonly #wording: Wording

  /** Registers the count for incidents. It replaces that of a listener which has stopped. */
  constructor(store: Host, readLimit: () => number, wording: Wording) {
    this.#readLimit = readLimit
    this.#wording = wording
    store.liveCounts.set(wording.unit, this)
  }

  get shared(): SharedLimit {
    return { ...this.#wording, limit: this.#readLimit(), total: this.tally.total }
  }

  /** Returns undefined if the owner may add one. */
  findRefusal(owner: string): string | undefined {
    if (this.tally.total < this.#readLimit()) return undefined
    const [shared, owned] = [this.shared, this.tally.of(owner)]
    return capacityOf(shared, owned) > 0 ? undefined : describeRefusal(shared, owner, owned)
  }

  /** @throws SETTEE_MQ_BUSY. */
  add(owner: string): void {
    const refusal = this.findRefusal(owner)
    if (refusal !== undefined) throw mqError('SETTEE_MQ_BUSY', refusal)
    this.tally.add(owner, 1)
  }

  remove(owner: string): void {
    this.tally.add(owner, -1)
  }
}

/** Counts long polls by consumer group. */
export function countWaiting(store: Host, requests: string): LiveCount {
  return new LiveCount(store, () => store.limits.maxReceives, {
    unit: `waiting ${requests}`,
    setting: '--mq.max-waiting',
    describeOwner: (group) => `group "${group}"`,
    describeRemedy: () => mqMessages.format('mq.stopConsumers'),
  })
}

/** Counts the clients of a module's listener by IP address. */
export function countClients(store: Host, module: string, limit: number): LiveCount {
  return new LiveCount(store, () => limit, {
    unit: `${module} clients`,
    setting: `--${module}.max-clients`,
    describeOwner: (ip) => `the address ${ip}`,
    describeRemedy: () => mqMessages.format('mq.stopClients'),
  })
}
