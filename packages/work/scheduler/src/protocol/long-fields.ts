/** The codecs and sizes of long-history.ts that the requests of every worker can contain. */
import { flag, list, oneOf, optional, struct, text, uint } from '@settee/kit/internal/fields'
import type { Field } from '@settee/kit/internal/fields'
import type { StoredSignal } from './durable.ts'
import type { Effect, HistoryPage, LongCheckpoint } from './long-history.ts'

/** A string of any length: its number of bytes as a `uint`, then its UTF-8. */
export const longText: Field<string> = {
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

export const longSignals = list(struct<StoredSignal>({ at: uint, text: longText }))

// prettier-ignore
export const historyPage = struct<HistoryPage>({
  at: uint, firingId: uint, generation: uint, entries: list(longText), entryCount: uint,
  signals: longSignals, signalCount: uint,
})

const target = { tag: text, job: text, id: text }
export const startEffect = struct({ ...target, payload: longText, trace: text, isDetached: flag })
export const signalEffect = struct({ ...target, signalId: text, text: longText, isAction: flag })

// prettier-ignore
export const checkpointFields = {
  from: uint, entries: list(longText), seen: uint, wakeAt: uint, problemJson: longText,
  summary: optional(longText), result: optional(longText),
}

const effect = variants<Effect>({
  start: startEffect,
  signal: signalEffect,
  continue: struct({ job: text, payload: longText, unread: list(uint) }),
})

export const longCheckpoint = struct<LongCheckpoint>({
  ...checkpointFields,
  effects: optional(list(effect)),
  usesReserve: optional(flag),
  followsWork: optional(flag),
})

/** The encoded size of a checkpoint or command is at most this many bytes. */
export function measureBytes(value: unknown): number {
  if (typeof value === 'string') return Buffer.byteLength(value) + 4
  if (typeof value !== 'object' || value === null) return 8
  let sizeBytes = 4
  // Each append is measured several times, and `Object.values` would copy every list and object.
  if (Array.isArray(value)) for (const item of value) sizeBytes += measureBytes(item)
  else for (const name in value) sizeBytes += measureBytes(value[name as keyof object])
  return sizeBytes
}

/** The limit for {@link measureBytes}. Frames and journal records may have 8 MiB. */
export const maxEncodedBytes = 7.5 * 2 ** 20
