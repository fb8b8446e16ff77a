/** The part of the state that exists once the scheduler has partitions. */
import type { StoredSignal } from '../../protocol/durable.ts'
import type { Reply } from '../../histories/protocol/history.ts'
import type { Envelope } from './commands.ts'
import { emptyLayout, type Layout } from './layout.ts'

/** The firing ids of a partition start at this multiple of its number, so that they are unique. */
export const firingIdsPerPartition = 10 ** 12

export function partitionOfFiring(firingId: number): number {
  return Math.floor(firingId / firingIdsPerPartition)
}

/** The effect of a message, kept until its sender has stored that it arrived. */
export interface Receipt {
  /** The `callName` of the target. */
  readonly name: string
  /** Undefined if the sender's firing gets no reply now. */
  readonly reply: Reply | undefined
}

/** What a partition knows about the messages of one sender. */
export class Inbox {
  /** By sequence number. */
  readonly receipts = new Map<number, Receipt>()
  /** The sender has settled all messages up to this one, except the `unsettled` ones. */
  settledUpTo = 0
  unsettled: ReadonlySet<number> = new Set()

  isSettled(sequence: number): boolean {
    return sequence <= this.settledUpTo && !this.unsettled.has(sequence)
  }
}

/** The reply of a child in another partition, whose parent had ended and may be reopened. */
export interface LateReply extends StoredSignal {
  readonly name: string
}

export class PartitionState {
  readonly index: number
  /** A random id, by which partition 0 recognises this journal. Empty for partition 0. */
  readonly journalId: string
  layout: Layout = emptyLayout
  lastSequence = 0
  /** The messages that are not settled yet, by rising sequence number. */
  readonly outbox = new Map<number, Envelope>()
  /** The same messages by the `callName` of their target, oldest first. */
  readonly queues = new Map<string, Set<Envelope>>()
  /** By the sending partition. */
  readonly inboxes = new Map<number, Inbox>()
  /** How many receipts each `callName` has. */
  readonly receiptCounts = new Map<string, number>()
  /** Oldest first. */
  lateReplies: LateReply[] = []

  constructor(index: number, journalId: string) {
    this.index = index
    this.journalId = journalId
  }

  inboxOf(sender: number): Inbox {
    if (!this.inboxes.has(sender)) this.inboxes.set(sender, new Inbox())
    return this.inboxes.get(sender)!
  }
}
