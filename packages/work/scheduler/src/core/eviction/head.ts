/** The head of a firing: all its data except its payload, entries and signals. */
import { list, oneOf, optional, struct, text, uint } from '@settee/kit/internal/fields'
import type { ValueOf } from '@settee/kit/internal/fields'
import { longSignals, longText } from '../../protocol/long-fields.ts'
import { parentField } from '../long-commands.ts'
import { isLong } from '../long-history.ts'
import { causes, type Firing } from '../state.ts'

/** A longer list of signal ids stays in the replicated state. */
export const maxHeadSignalIds = 512

export const segment = struct({ payload: longText, entries: list(longText), signals: longSignals })
export type Segment = ValueOf<typeof segment>

// prettier-ignore
export const head = struct({
  cause: oneOf(causes), key: text, scheduledAt: uint, priority: uint, trace: text,
  payloadLength: uint, entryCount: uint, signalCount: uint,
  memory: optional(struct({ signalIds: list(uint), entriesLength: uint, signalsLength: uint, seen: uint, wakeAt: uint })),
  long: optional(struct({
    summary: longText, result: longText, generation: uint, parent: parentField, replyTag: text, inputHash: uint,
    sizeBytes: uint, lastFrom: uint, lastEffectCount: uint,
  })),
})
export type Head = ValueOf<typeof head>

/** The firing must be loaded. */
export function headOf(firing: Firing): Head {
  const { cause, key, scheduledAt, priority, trace, payload, memory } = firing
  // prettier-ignore
  return {
    cause, key, scheduledAt, priority, trace,
    payloadLength: payload.length,
    entryCount: memory?.entries.length ?? 0,
    signalCount: memory?.signals.length ?? 0,
    memory: memory && {
      ...memory,
      signalIds: memory.signalIds.length > maxHeadSignalIds ? [] : [...memory.signalIds],
    },
    long: isLong(firing) ? { ...firing.memory } : undefined,
  }
}
