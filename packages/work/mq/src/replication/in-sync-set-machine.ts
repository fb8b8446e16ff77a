/**
 * The queue's stream in the process journal. It records that a queue exists, and its in-sync
 * replicas.
 */
import type { StateMachine } from '@settee/journal/internal'
import { list, struct, text, uint } from '@settee/kit/internal/fields'
import { ByteReader, ByteWriter } from '@settee/wire/internal'
import type { InSyncSet } from '../core/in-sync-set.ts'
import { mqError } from '../errors.ts'

export const standaloneSet: InSyncSet = { history: '', members: [], index: 0 }

const kinds = { lone: 1, replicated: 2 }
const fields = struct<InSyncSet>({
  history: text,
  members: list(struct({ id: text, address: text })),
  index: uint,
})

/** Each command replaces the whole in-sync set. */
export class InSyncSetMachine implements StateMachine<InSyncSet, void> {
  /** Undefined if a queue has never existed. */
  recorded: InSyncSet | undefined
  onApplied: (() => void) | undefined

  encode(inSyncSet: InSyncSet, writer: ByteWriter): void {
    writer.u8(inSyncSet.history === '' ? kinds.lone : kinds.replicated)
    if (inSyncSet.history !== '') fields.write(writer, inSyncSet)
  }

  decode(reader: ByteReader): InSyncSet {
    const kind = reader.u8()
    if (kind === kinds.lone) return standaloneSet
    if (kind === kinds.replicated) return fields.read(reader)
    throw mqError('SETTEE_MQ_FORMAT', `the queue's in-sync set has the unknown kind ${kind}`)
  }

  apply(inSyncSet: InSyncSet): void {
    this.recorded = inSyncSet
    this.onApplied?.()
  }

  snapshot(): Uint8Array {
    const writer = new ByteWriter()
    if (this.recorded !== undefined) this.encode(this.recorded, writer)
    return writer.bytes()
  }

  restore(bytes: Uint8Array): void {
    this.recorded = bytes.length === 0 ? undefined : this.decode(new ByteReader(bytes))
  }
}
