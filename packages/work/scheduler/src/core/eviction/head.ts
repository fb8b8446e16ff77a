/** The head of a firing: all its data except its payload, entries and signals. */
import { list, oneOf, optional, struct, text, uint } from '@settee/kit/internal/fields'
import type { ValueOf } from '@settee/kit/internal/fields'
import { largeSignals, largeText } from '../../histories/protocol/fields.ts'
import { parentField } from '../../histories/core/commands.ts'
import { isWorkflow } from '../../histories/core/history.ts'
import { causes, type Firing } from '../state.ts'

/** A longer list of signal ids stays in the replicated state. */
export const maxHeadSignalIds = 512

export const segment = struct({
  payload: largeText,
  entries: list(largeText),
  signals: largeSignals,
})
export type Segment = ValueOf<typeof segment>

// prettier-ignore
export const head = struct({
  cause: oneOf(causes), key: text, scheduledAt: uint, priority: uint, trace: text,
  payloadLength: uint, entryCount: uint, signalCount: uint,
  history: optional(struct({ signalIds: list(uint), entriesLength: uint, signalsLength: uint, seen: uint, wakeAt: uint })),
  workflow: optional(struct({
    summary: largeText, result: largeText, generation: uint, parent: parentField, replyTag: text, inputHash: uint,
    sizeBytes: uint, lastFrom: uint, lastEffectCount: uint,
  })),
})
export type Head = ValueOf<typeof head>

/** The firing must be loaded. */
export function headOf(firing: Firing): Head {
  const { cause, key, scheduledAt, priority, trace, payload, history } = firing
  // prettier-ignore
  return {
    cause, key, scheduledAt, priority, trace,
    payloadLength: payload.length,
    entryCount: history?.entries.length ?? 0,
    signalCount: history?.signals.length ?? 0,
    history: history && {
      ...history,
      signalIds: history.signalIds.length > maxHeadSignalIds ? [] : [...history.signalIds],
    },
    workflow: isWorkflow(firing) ? { ...firing.history } : undefined,
  }
}
