/**
 * The registry as a pure state machine: who publishes what, who wants to know, and what each of
 * them has been told. Sockets, clocks and pacing belong to the shell; what a subscriber lacks is
 * worked out in {@link pushFor}.
 *
 * What is published lives as long as the connection that published it and is never journaled: after
 * a restart its owners announce it again. Until they have, pushes are partial (see ReceivedData).
 * Original: com.alipay.sofa.registry.server.{session,data}, without their batching delays.
 */
import {
  checkOptionNames,
  countRange,
  numberOptions,
  sizeRange,
  type SetteeError,
} from '@settee/kit'
import { withConnectionId, type DeprecatedRegistrationFields } from '../compat.ts'
import { badOption, registryError } from '../errors.ts'
import { addToDigest } from '../protocol/digest.ts'
import {
  dataInfoIdOf,
  type BaseRegister,
  type DataBox,
  type PublisherRegister,
  type SubscriberRegister,
} from '../protocol/messages.ts'

export interface RegistryLimits {
  /** Different services known at once. Default 100,000. */
  readonly maxDataCount: number
  /** Publishers or subscribers of one service. Default 20,000. */
  readonly maxRegistrationsPerData: number
  /** Registrations that came over one connection. Default 20,000. */
  readonly maxRegistrationsPerConnection: number
  /** Bytes of what one registration publishes. Default 64 KiB. */
  readonly maxPublishedBytes: number
  /** Length of ids and names, in UTF-16 units. Default 1,024. */
  readonly maxNameLength: number
}

const limitTable = {
  maxDataCount: [100_000, countRange],
  maxRegistrationsPerData: [20_000, countRange],
  maxRegistrationsPerConnection: [20_000, countRange],
  maxPublishedBytes: [64 * 1024, sizeRange],
  maxNameLength: [1024, countRange],
} as const

/** One connection and what it has registered. */
export interface Session {
  /** `ip:port` of the client. */
  readonly address: string
  /** Counts the connections: of two with the same registration the younger one counts. */
  readonly number: number
  readonly publishers: Set<Publisher>
  readonly subscriptions: Set<Subscription>
}

/** An entry of a list. */
export interface Listing {
  readonly register: PublisherRegister
  readonly registeredAt: number
}

export interface Publisher extends Listing, DeprecatedRegistrationFields {
  readonly session: Session
  readonly datum: Datum
  /** It has vanished, and is listed by mass-offline protection alone. */
  readonly isKept: boolean
  /** The version of the list that brought what is published here; no other publisher has it. */
  readonly version: number
}

export interface Subscription extends DeprecatedRegistrationFields {
  readonly session: Session
  readonly datum: Datum
  readonly register: SubscriberRegister
  /** The subscriber has acknowledged all that was published up to this version; 0 for nothing. */
  pushedVersion: number
  /** And all that was withdrawn up to this one: a long list comes in parts, withdrawals do not. */
  withdrawnVersion: number
}

/** Something published that is gone. */
interface Withdrawal {
  /** That of its publisher. */
  readonly version: number
  /** The version of the list that lacked it first. */
  readonly at: number
  /** Whether its provider has said so. */
  readonly isUnregistered: boolean
}

/** Everything about one published name. */
export interface Datum {
  readonly dataInfoId: string
  readonly dataId: string
  readonly group: string
  readonly instanceId: string
  version: number
  changedAt: number
  /** By registId, in the order of their versions. */
  readonly publishers: Map<string, Publisher>
  /** By registId. */
  readonly subscriptions: Map<string, Subscription>
  /** What subscribers with an older list must forget, oldest first. */
  readonly withdrawals: Withdrawal[]
  /** Withdrawals up to this version are forgotten here too. */
  forgottenVersion: number
}

/** 2020-05-01. */
const versionEpochMs = 1_588_291_200_000
/** Versions stay exact integers, whatever year the clock believes in. */
const latestVersion = 2 ** 52

export class Registry {
  readonly #limits: RegistryLimits
  readonly #data = new Map<string, Datum>()
  #sessionCount = 0
  #lastVersion = 0
  /** Has what is listed without a connection to this node; it is older than all connections. */
  readonly #elsewhere = this.stepConnect('')

  /** @throws SETTEE_REGISTRY_BAD_OPTION for a limit that is no positive whole number. */
  constructor(limits: Partial<RegistryLimits> = {}) {
    checkOptionNames('limits', limits, limitTable, badOption)
    this.#limits = numberOptions('limits.', limits, limitTable, badOption)
  }

  get data(): ReadonlyMap<string, Datum> {
    return this.#data
  }

  /** @param address `ip:port` of the client. */
  stepConnect(address: string): Session {
    const number = ++this.#sessionCount
    return { address, number, publishers: new Set(), subscriptions: new Set() }
  }

  /**
   * Registers, replaces or withdraws what one registration publishes.
   * @returns the datum if consumers see a difference.
   */
  stepPublish(session: Session, register: PublisherRegister, now: number): Datum | undefined {
    this.#checkNames(register)
    this.#checkSize(register)
    const datum = this.#datumOf(register)
    const known = datum.publishers.get(register.registId)
    if (known !== undefined && isLate(session, register, known)) return undefined
    if (register.eventType === 'UNREGISTER') {
      return known?.session === session ? this.stepUnlist(register, now) : undefined
    }
    this.#checkCounts(session, datum, datum.publishers, known)
    return this.#put({ session, datum, register, registeredAt: now, isKept: false }, now)
  }

  /** Lists what has no connection here. Limits were checked where it was registered. */
  stepList({ register, registeredAt }: Listing, isKept: boolean, now: number): Datum | undefined {
    const datum = this.#datumOf(register)
    return this.#put({ session: this.#elsewhere, datum, register, registeredAt, isKept }, now)
  }

  /** Takes it from its list, whoever has put it there. */
  stepUnlist(register: PublisherRegister, now: number): Datum | undefined {
    const known = this.#datumOf(register).publishers.get(register.registId)
    if (known === undefined) return undefined
    this.#changed(known.datum, now)
    this.#withdraw(known, register.eventType === 'UNREGISTER')
    return known.datum
  }

  #put(
    entry: Omit<Publisher, 'version' | keyof DeprecatedRegistrationFields>,
    now: number,
  ): Datum | undefined {
    const { session, datum, register, isKept } = entry
    const known = datum.publishers.get(register.registId)
    const isSame = known?.isKept === isKept && isSameForConsumers(known.register, register)
    if (isSame) {
      known.session.publishers.delete(known)
    } else {
      this.#changed(datum, now)
      if (known !== undefined) this.#withdraw(known)
    }
    const { version } = isSame ? known : datum
    const publisher: Publisher = withConnectionId({ ...entry, version })
    session.publishers.add(publisher)
    datum.publishers.set(register.registId, publisher)
    this.#data.set(datum.dataInfoId, datum)
    return isSame ? undefined : datum
  }

  /**
   * Subscribes or withdraws a subscription.
   * @returns the new subscription: it has been told nothing yet.
   */
  stepSubscribe(
    session: Session,
    register: SubscriberRegister,
    now: number,
  ): Subscription | undefined {
    this.#checkNames(register)
    const datum = this.#datumOf(register)
    const known = datum.subscriptions.get(register.registId)
    if (known !== undefined && isLate(session, register, known)) return undefined
    if (register.eventType === 'UNREGISTER') {
      if (known?.session === session) this.#unsubscribe(known)
      return undefined
    }
    this.#checkCounts(session, datum, datum.subscriptions, known)
    known?.session.subscriptions.delete(known)
    if (datum.version === 0) this.#changed(datum, now)
    const subscription = withConnectionId({
      session,
      datum,
      register,
      pushedVersion: 0,
      withdrawnVersion: 0,
    })
    session.subscriptions.add(subscription)
    datum.subscriptions.set(register.registId, subscription)
    this.#data.set(datum.dataInfoId, datum)
    return subscription
  }

  /** Withdraws everything of a connection that is gone. Returns what consumers see changed. */
  stepDisconnect(session: Session, now: number): Datum[] {
    for (const subscription of session.subscriptions) this.#unsubscribe(subscription)
    const changed = new Set<Datum>()
    for (const publisher of session.publishers) {
      const { datum } = publisher
      if (!changed.has(datum)) this.#changed(datum, now)
      changed.add(datum)
      this.#withdraw(publisher)
    }
    return [...changed]
  }

  /** Gives each list a new version, so that all subscribers are told how it stands. */
  stepRenew(now: number): void {
    for (const datum of this.#data.values()) datum.version = this.#nextVersion(now)
  }

  #changed(datum: Datum, now: number): void {
    datum.version = this.#nextVersion(now)
    datum.changedAt = now
  }

  #withdraw(publisher: Publisher, isUnregistered = false): void {
    const { session, datum, register, version } = publisher
    session.publishers.delete(publisher)
    datum.publishers.delete(register.registId)
    datum.withdrawals.push({ version, at: datum.version, isUnregistered })
    // Whoever lacks more changes than the list is long is better served with the list.
    if (datum.withdrawals.length > 2 * datum.publishers.size + keptWithdrawals) {
      const forgotten = datum.withdrawals.splice(0, datum.withdrawals.length >> 1)
      datum.forgottenVersion = forgotten.at(-1)!.at
    }
    this.#forgetIfEmpty(datum)
  }

  #unsubscribe(subscription: Subscription): void {
    const { session, datum, register } = subscription
    session.subscriptions.delete(subscription)
    datum.subscriptions.delete(register.registId)
    this.#forgetIfEmpty(datum)
  }

  /**
   * Grows with time, so that it is greater than any version of an earlier run of this server, as
   * long as the clock is right: clients of SOFARegistry ignore an older one.
   */
  #nextVersion(now: number): number {
    const versionOfTime = Math.min((now - versionEpochMs) * 4096, latestVersion)
    this.#lastVersion = Math.max(this.#lastVersion + 1, versionOfTime)
    return this.#lastVersion
  }

  /** What is known of a name, or a datum that is kept as soon as somebody is registered in it. */
  #datumOf(register: BaseRegister): Datum {
    const { dataId, group, instanceId } = register
    const dataInfoId = dataInfoIdOf(register)
    return (
      this.#data.get(dataInfoId) ?? {
        dataInfoId,
        dataId,
        group,
        instanceId,
        version: 0,
        changedAt: 0,
        publishers: new Map(),
        subscriptions: new Map(),
        withdrawals: [],
        forgottenVersion: 0,
      }
    )
  }

  #forgetIfEmpty(datum: Datum): void {
    if (datum.publishers.size === 0 && datum.subscriptions.size === 0) {
      this.#data.delete(datum.dataInfoId)
    }
  }

  #checkNames(register: BaseRegister): void {
    const { maxNameLength } = this.#limits
    for (const name of namesOf) {
      if (register[name].length <= maxNameLength) continue
      throw limitError(
        `${name} has ${register[name].length} characters; the limit is ${maxNameLength}`,
      )
    }
  }

  /** @param known the registration that the new one replaces. */
  #checkCounts(
    session: Session,
    datum: Datum,
    others: ReadonlyMap<string, unknown>,
    known: { readonly session: Session } | undefined,
  ): void {
    const { maxDataCount, maxRegistrationsPerConnection, maxRegistrationsPerData } = this.#limits
    const { dataId } = datum
    const ownCount = session.publishers.size + session.subscriptions.size
    if (ownCount >= maxRegistrationsPerConnection && known?.session !== session) {
      throw limitError(
        `${ownCount} registrations came over this connection, which is the limit; ` +
          `${dataId} was not added`,
      )
    }
    if (others.size >= maxRegistrationsPerData && known === undefined) {
      throw limitError(`${dataId} has ${others.size} registrations, which is the limit`)
    }
    if (this.#data.size >= maxDataCount && !this.#data.has(datum.dataInfoId)) {
      throw limitError(
        `${this.#data.size} services are registered, which is the limit; ${dataId} was not added`,
      )
    }
  }

  #checkSize(register: PublisherRegister): void {
    // An empty box counts too, so that many of them are not free.
    const sizeBytes = register.dataList.reduce((sum, box) => sum + Math.max(box.data.length, 1), 0)
    const { maxPublishedBytes } = this.#limits
    if (sizeBytes <= maxPublishedBytes) return
    throw limitError(
      `${register.dataId} publishes ${sizeBytes} bytes; the limit is ${maxPublishedBytes}`,
    )
  }
}

/** Withdrawals that are kept of a service with few publishers. */
const keptWithdrawals = 100

const namesOf = ['dataId', 'registId', 'group', 'instanceId', 'zone', 'appName'] as const

/**
 * One number for all that a connection has registered, and for the lists that it was pushed. The
 * client works out the same for its side.
 */
export function digestOf({ publishers, subscriptions }: Session): number {
  let digest = 0
  for (const { register } of publishers) digest = addToDigest(digest, register, 0)
  for (const { register, pushedVersion } of subscriptions) {
    digest = addToDigest(digest, register, pushedVersion)
  }
  return digest
}

/**
 * Whether a message is older than what it would replace. An owner may come back on a new connection
 * before the old one is read to its end or found dead: the younger connection counts.
 */
function isLate(
  session: Session,
  register: BaseRegister,
  known: { readonly session: Session; readonly register: BaseRegister },
): boolean {
  if (known.session !== session) return known.session.number > session.number
  return known.register.version > register.version
}

/** Whether a consumer that is pushed the one could not tell it from the other. */
function isSameForConsumers(one: PublisherRegister, other: PublisherRegister): boolean {
  return one.zone === other.zone && isSameData(one.dataList, other.dataList)
}

function isSameData(one: readonly DataBox[], other: readonly DataBox[]): boolean {
  return one.length === other.length && one.every((box, i) => box.data === other[i]!.data)
}

function limitError(message: string): SetteeError {
  return registryError('SETTEE_REGISTRY_LIMIT', message)
}
