/** What the registry holds: sessions, and the publishers and subscriptions of each service. */
import type { DataBox, PublisherRegister, SubscriberRegister } from '../protocol/messages.ts'

/** One connection and what it has registered. */
export interface Session {
  /** `ip:port` of the client. */
  readonly address: string
  /** Such as `Settee` or `Nacos gRPC`. */
  readonly protocol: string
  /**
   * The sequence number of the connection. If two connections have the same registration, the newer
   * connection wins.
   */
  readonly number: number
  readonly publishers: Set<Publisher>
  readonly subscriptions: Set<Subscription>
}

/** An entry of a service's endpoint list. */
export interface Listing {
  readonly register: PublisherRegister
  readonly registeredAt: number
}

export class Publisher implements Listing {
  readonly session: Session
  readonly datum: Datum
  readonly register: PublisherRegister
  readonly registeredAt: number
  /** The endpoint is lost, and only mass-offline protection keeps it listed. */
  readonly isKept: boolean
  /** An operator has drained or blocked the instance, so pushes omit it. */
  readonly isDrained: boolean
  /** The published entries, with an operator's weight applied. */
  readonly dataList: readonly DataBox[]
  /** The list version at which this publication was added. It is unique among the publishers. */
  readonly version: number

  constructor(fields: Omit<Publisher, 'connectionId'>) {
    this.session = fields.session
    this.datum = fields.datum
    this.register = fields.register
    this.registeredAt = fields.registeredAt
    this.isKept = fields.isKept
    this.isDrained = fields.isDrained
    this.dataList = fields.dataList
    this.version = fields.version
  }
}

export class Subscription {
  readonly session: Session
  readonly datum: Datum
  readonly register: SubscriberRegister
  /** The subscriber has acknowledged all publications up to this version; 0 for none. */
  pushedVersion = 0
  /**
   * The subscriber has acknowledged all withdrawals up to this version. It can be ahead of
   * `pushedVersion`, because only publications are sent in chunks.
   */
  withdrawnVersion = 0
  /** The time from the last acknowledged change until its acknowledgement; undefined before one. */
  pushDelayMs: number | undefined

  constructor(session: Session, datum: Datum, register: SubscriberRegister) {
    this.session = session
    this.datum = datum
    this.register = register
  }
}

/** A publication that was removed. */
interface Withdrawal {
  /** The version of the removed publisher. */
  readonly version: number
  /** The first list version that no longer contains the publication. */
  readonly at: number
  /** Whether the provider unregistered it or an operator drained it, as opposed to being lost. */
  readonly isUnregistered: boolean
}

/** The state of one service; SOFARegistry calls it a datum. */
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
  /** The removals that subscribers with an older list must apply, oldest first. */
  readonly withdrawals: Withdrawal[]
  /** Withdrawals up to this version were dropped from `withdrawals`. */
  forgottenVersion: number
}
