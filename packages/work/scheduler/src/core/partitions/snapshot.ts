/** The part that version 4 of the snapshot adds for partitions. */
import { list, struct, text, uint } from '@settee/kit/internal/fields'
import type { FieldReader, FieldWriter } from '@settee/kit/internal/fields'
import { largeText } from '../../histories/protocol/fields.ts'
import { adjustCount } from '../lanes.ts'
import type { State } from '../state.ts'
import { envelope, replyField } from './commands.ts'
import { layoutField } from './layout.ts'
import { addToOutbox } from './outbox.ts'
import { PartitionState } from './state.ts'

const receipt = struct({ sequence: uint, name: text, reply: replyField })
const partitionField = struct({
  index: uint,
  journalId: text,
  layout: layoutField,
  lastSequence: uint,
  outbox: list(envelope),
  inboxes: list(
    struct({ from: uint, settledUpTo: uint, unsettled: list(uint), receipts: list(receipt) }),
  ),
  lateReplies: list(struct({ name: text, at: uint, text: largeText })),
})

export function writePartition(writer: FieldWriter, partition: PartitionState): void {
  const { index, journalId, layout, lastSequence, lateReplies } = partition
  const inboxes = Array.from(partition.inboxes, ([from, { settledUpTo, unsettled, receipts }]) => ({
    from,
    settledUpTo,
    unsettled: [...unsettled],
    receipts: Array.from(receipts, ([sequence, one]) => ({ sequence, ...one })),
  }))
  const outbox = [...partition.outbox.values()]
  // prettier-ignore
  partitionField.write(writer, { index, journalId, layout, lastSequence, outbox, inboxes, lateReplies })
}

export function readPartition(reader: FieldReader, state: State): void {
  const { index, journalId, layout, lastSequence, ...stored } = partitionField.read(reader)
  const partition = (state.partition = new PartitionState(index, journalId))
  Object.assign(partition, { layout, lastSequence, lateReplies: [...stored.lateReplies] })
  for (const one of stored.outbox) addToOutbox(state, one)
  for (const { from, settledUpTo, unsettled, receipts } of stored.inboxes) {
    const inbox = Object.assign(partition.inboxOf(from), { settledUpTo })
    inbox.unsettled = new Set(unsettled)
    for (const { sequence, name, reply } of receipts) {
      inbox.receipts.set(sequence, { name, reply })
      adjustCount(partition.receiptCounts, name, 1)
    }
  }
}
