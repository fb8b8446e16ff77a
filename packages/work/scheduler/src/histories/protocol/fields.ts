/** The codecs and sizes of history.ts that the requests of every worker can contain. */
import { flag, list, oneOf, optional, struct, text, uint } from '@settee/kit/internal/fields'
import type { Field } from '@settee/kit/internal/fields'
import type { ByteReader } from '@settee/wire/internal'
import type { StoredSignal } from '../../protocol/durable.ts'
import type { Effect, HistoryPage, WorkflowCheckpoint } from './history.ts'

/** A string of any length: its number of bytes as a `uint`, then its UTF-8. */
export const largeText: Field<string> = {
  write(writer, value) {
    uint.write(writer, Buffer.byteLength(value))
    writer.utf8(value)
  },
  read: (reader) => reader.utf8(uint.read(reader)),
}

/** One of several structs, stored as the position of its `kind` and its fields. Add at the end. */
export function variants<Value extends { readonly kind: string }>(fields: {
  readonly [One in Value as One['kind']]: Field<Omit<One, 'kind'>>
}): Field<Value> {
  const byKind = fields as Record<string, Field<object>>
  const kinds = oneOf(Object.keys(byKind))
  return {
    write(writer, value) {
      kinds.write(writer, value.kind)
      byKind[value.kind]!.write(writer, value)
    },
    read(reader) {
      const kind = kinds.read(reader)
      return { kind, ...byKind[kind]!.read(reader) } as Value
    },
  }
}

/** Adds an optional last field to a frame. It has no bytes if it is absent, and 0.4.0 ignores it. */
export function withTrailer<Value extends object, Name extends string, Trailer>(
  field: Field<Value>,
  name: Name,
  trailer: Field<Trailer>,
): Field<Value & { readonly [Key in Name]?: Trailer | undefined }> {
  return {
    write(writer, value) {
      field.write(writer, value)
      if (value[name] !== undefined) trailer.write(writer, value[name] as Trailer)
    },
    read(reader) {
      const value = field.read(reader)
      if ((reader as ByteReader).remaining === 0) return value
      return Object.assign(value, { [name]: trailer.read(reader) })
    },
  }
}

export const largeSignals = list(struct<StoredSignal>({ at: uint, text: largeText }))

// prettier-ignore
export const historyPage = struct<HistoryPage>({
  at: uint, firingId: uint, generation: uint, entries: list(largeText), entryCount: uint,
  signals: largeSignals, signalCount: uint,
})

const target = { tag: text, job: text, id: text }
export const startEffect = struct({ ...target, payload: largeText, trace: text, isDetached: flag })
export const signalEffect = struct({ ...target, signalId: text, text: largeText, isAction: flag })

// prettier-ignore
export const checkpointFields = {
  from: uint, entries: list(largeText), seen: uint, wakeAt: uint, problemJson: largeText,
  summary: optional(largeText), result: optional(largeText),
}

const effect = variants<Effect>({
  start: startEffect,
  signal: signalEffect,
  continue: struct({ job: text, payload: largeText, unread: list(uint) }),
})

export const workflowCheckpoint = struct<WorkflowCheckpoint>({
  ...checkpointFields,
  effects: optional(list(effect)),
  usesReserve: optional(flag),
  followsWork: optional(flag),
})

/** The encoded size of a checkpoint or command is at most this many bytes. */
export function measureBytes(value: unknown): number {
  if (typeof value === 'string') return Buffer.byteLength(value) + 4
  if (typeof value !== 'object' || value === null) return 8
  if (value instanceof Uint8Array) return value.length + 4
  let sizeBytes = 4
  // Each append is measured several times, and `Object.values` would copy every list and object.
  if (Array.isArray(value)) for (const item of value) sizeBytes += measureBytes(item)
  else for (const name in value) sizeBytes += measureBytes(value[name as keyof object])
  return sizeBytes
}

/** The limit for {@link measureBytes}. Frames and journal records may have 8 MiB. */
export const maxEncodedBytes = 7.5 * 2 ** 20
