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
/** Ends the stored address of an unused replica. @format */
const unusedSuffix = ' (unused)'
/** The bits of a snapshot's optional last byte. @format */
const bits = { wasReplicated: 1, isLeftOut: 2 }

/** Each command replaces the whole in-sync set. */
export class InSyncSetMachine implements StateMachine<InSyncSet, void> {
  /** Undefined if a queue has never existed. */
  recorded: InSyncSet | undefined
  /** Whether this cluster has had several replicas, so that a node may have an outdated one. */
  wasReplicated = false
  /** Whether the journal comes from a backup without messages, and no queue has run since. */
  isLeftOut = false
  onApplied: (() => void) | undefined

  encode(inSyncSet: InSyncSet, writer: ByteWriter): void {
    writer.u8(inSyncSet.history === '' ? kinds.lone : kinds.replicated)
    if (inSyncSet.history === '') return
    const suffix = inSyncSet.isUnused ? unusedSuffix : ''
    const members = inSyncSet.members.map(({ id, address }) => ({ id, address: address + suffix }))
    fields.write(writer, { ...inSyncSet, members })
  }

  decode(reader: ByteReader): InSyncSet {
    const kind = reader.u8()
    if (kind === kinds.lone) return standaloneSet
    if (kind === kinds.replicated) return parseUnused(fields.read(reader))
    throw mqError('SETTEE_MQ_FORMAT', `the queue's in-sync set has the unknown kind ${kind}`)
  }

  apply(inSyncSet: InSyncSet): void {
    if (clusterOf(inSyncSet) !== clusterOf(this.recorded)) this.wasReplicated = false
    this.wasReplicated ||= inSyncSet.members.length > 1
    this.isLeftOut = false
    this.recorded = inSyncSet
    this.onApplied?.()
  }

  snapshot(): Uint8Array {
    const writer = new ByteWriter()
    if (this.recorded !== undefined) this.encode(this.recorded, writer)
    const flags =
      (this.wasReplicated ? bits.wasReplicated : 0) | (this.isLeftOut ? bits.isLeftOut : 0)
    if (flags !== 0) writer.u8(flags)
    return writer.bytes()
  }

  restore(bytes: Uint8Array): void {
    const reader = new ByteReader(bytes)
    this.recorded = bytes.length === 0 ? undefined : this.decode(reader)
    const flags = reader.remaining > 0 ? reader.u8() : 0
    const memberCount = this.recorded?.members.length ?? 0
    this.wasReplicated = (flags & bits.wasReplicated) !== 0 || memberCount > 1
    this.isLeftOut = (flags & bits.isLeftOut) !== 0
  }
}

function clusterOf(inSyncSet: InSyncSet | undefined): string | undefined {
  return inSyncSet?.history.split(':')[0]
}

function parseUnused(stored: InSyncSet): InSyncSet {
  const [first, second] = stored.members
  if (second !== undefined || !first?.address.endsWith(unusedSuffix)) return stored
  const address = first.address.slice(0, -unusedSuffix.length)
  return { ...stored, members: [{ id: first.id, address }], isUnused: true }
}
