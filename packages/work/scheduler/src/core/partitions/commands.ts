/** The journal commands for partitions. */
import { flag, list, oneOf, optional, struct, text, uint } from '@settee/kit/internal/fields'
import type { ValueOf } from '@settee/kit/internal/fields'
import { largeText, variants } from '../../histories/protocol/fields.ts'
import { replyKinds, type Reply } from '../../histories/protocol/history.ts'
import { signalContent, type SignalContent } from '../../histories/core/signal-content.ts'
import { layoutField } from './layout.ts'

/** What a workflow sends to one that may be in another partition. */
export type Message =
  | {
      readonly kind: 'start'
      readonly payload: string
      readonly trace: string
      readonly isDetached: boolean
    }
  | { readonly kind: 'signal'; readonly signal: SignalContent }
  /** The end of a child. `text` is the encoded reply. */
  | { readonly kind: 'reply'; readonly text: string }

const message = variants<Message>({
  start: struct({ payload: largeText, trace: text, isDetached: flag }),
  signal: struct({ signal: signalContent }),
  reply: struct({ text: largeText }),
})
const address = struct({ job: text, id: text })
export type Address = ValueOf<typeof address>

/** `tag` names the operation of the `sender` that waits for a reply, or is empty. @format */
export const envelope = struct({
  sequence: uint,
  sentAt: uint,
  target: address,
  sender: address,
  tag: text,
  message,
})
export type Envelope = ValueOf<typeof envelope>

export const replyField = optional(
  struct<Reply>({ tag: text, kind: oneOf(replyKinds), result: text }),
)

export const partitionCommandFields = {
  /** The first command of a new partition's journal. */
  identify: struct({ index: uint, journalId: text }),
  /** It applies only if its version is newer. In partition 0, the first one creates the state. */
  layout: layoutField,
  /** Messages to one target. A start with a `shortage` is refused, unless its id is taken. */
  receive: struct({ from: uint, envelopes: list(envelope), shortage: text }),
  /** Removes a message from the outbox, and gives its sender the reply. */
  settle: struct({ sequence: uint, reply: replyField }),
  /** Removes the receipts of the messages that their sender has settled. */
  forget: struct({ from: uint, settledUpTo: uint, unsettled: list(uint) }),
  /** Raises the number of the last message, past those that lost commits may have used. */
  skip: struct({ lastSequence: uint }),
}
