/** A pull and its result, without the wire format. */
import { decodeMessage, type BufferedRecord } from '@settee/mq/internal/broker'
import { decompress, maxBodyBytes, type Envelope } from '@settee/mq/internal/protocol'
import type { PullFilter } from './member.ts'

export interface PullRequest {
  readonly topic: string
  readonly queue: number
  readonly offset: number
  readonly maxCount: number
  readonly maxBytes: number
  /** How long to wait if there is no message. */
  readonly waitMs: number
  /** The offset that the client commits with this pull. */
  readonly commitOffset: number | undefined
  readonly filter: PullFilter
  /** Whether the client has asked for the queue's first offset, or searched it by time. */
  readonly followsSeek: boolean
}

export interface PulledMessage {
  /** Its body is not compressed. */
  readonly message: Envelope
  readonly topicId: number
  /** The offset in the message's topic. */
  readonly offset: number
  /** The offset in the pulled queue. It differs from `offset` only in the retry queue. */
  readonly queueOffset: number
  readonly storedAt: number
  /** The number of failed attempts. */
  readonly retryCount: number
}

/** A message of a backlog. It is decoded only if its record cannot be copied into the response. */
export class PulledRecord implements PulledMessage {
  /** Release it when the response has been written. */
  readonly source: BufferedRecord
  readonly topicId: number
  readonly offset: number
  readonly queueOffset: number
  readonly storedAt: number
  readonly retryCount: number = 0

  constructor(source: BufferedRecord, topicId: number, offset: number, storedAt: number) {
    this.source = source
    this.topicId = topicId
    this.offset = this.queueOffset = offset
    this.storedAt = storedAt
  }

  get message(): Envelope {
    return decodeMessage(this.source.bytes)
  }
}

export interface PullResult {
  /** `more`: nothing has matched so far. `moved`: the client must start again at `next`. */
  readonly status: 'found' | 'nothing' | 'more' | 'moved'
  readonly messages: readonly PulledMessage[]
  readonly next: number
  readonly first: number
  readonly end: number
}

/** Returns an error if the body cannot be decompressed. */
export function toPlain(message: Envelope | Error): Envelope | Error {
  if (message instanceof Error || !message.isGzip) return message
  try {
    return { ...message, isGzip: false, body: decompress(message.body, maxBodyBytes) }
  } catch (error) {
    return error as Error
  }
}
