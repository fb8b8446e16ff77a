/**
 * Turns log entries and signals into API views. Workers wrote this data, so it is validated first.
 */
import { inspect } from 'node:util'
import { readValue } from '@settee/bolt/internal'
import { erasedText, sanitize, unreadable } from '@settee/durable/internal/server'
import { never, type StoredSignal } from '@settee/scheduler/internal/durable'
import { isErased, type Firing } from '@settee/scheduler/internal/module'
import * as v from 'valibot'
import type { EntryView } from '../api.ts'
import { operatorActions, type Entry } from '../core/saga-log.ts'
import { definitionOf } from './definition.ts'

const [key, why, optionalText] = [v.string(), v.string(), v.optional(v.string())]
const at = v.pipe(v.number(), v.minValue(0), v.maxValue(never))
const entryOfKind = <Fields extends v.ObjectEntries>(is: Entry['is'], fields: Fields) =>
  v.object({ is: v.literal(is), at, ...fields })
const entrySchema = v.variant('is', [
  entryOfKind('start', {}),
  entryOfKind('headerKeys', {}),
  entryOfKind('begin', { key }),
  entryOfKind('enter', { key, until: v.optional(at) }),
  entryOfKind('end', {
    key,
    status: v.picklist(['succeeded', 'failed', 'unknown', 'skipped']),
    error: optionalText,
    next: optionalText,
    retryMs: v.optional(at),
    isHopeless: v.optional(v.boolean()),
  }),
  entryOfKind('again', { key }),
  entryOfKind('turn', { to: v.picklist(['forward', 'compensate']), why }),
  entryOfKind('heard', { index: v.number(), refusal: optionalText }),
  entryOfKind('finish', { verdict: v.picklist(['succeeded', 'compensated', 'failed']), why }),
])
const signalSchema = v.object({
  event: optionalText,
  order: v.optional(v.picklist([...operatorActions, 'cancel'])),
  key: optionalText,
  by: optionalText,
  value: v.optional(v.unknown()),
})
const unreadableView = { kind: 'unreadable', step: '', state: '', name: '', why: '', result: '' }

/** Parses a stored value; returns undefined if it is unreadable. */
function read(text: string): unknown {
  try {
    return readValue(text)
  } catch {
    return undefined
  }
}

export function readEntry(text: string): Entry | undefined {
  const value = read(text)
  return v.is(entrySchema, value) ? (value as Entry) : undefined
}

export function isFromOperator({ text }: StoredSignal): boolean {
  const signal = text.includes('"by":') ? read(text) : undefined
  return v.is(signalSchema, signal) && signal.by !== undefined
}

export function inputOf(firing: Firing): string {
  if (isErased(firing)) return erasedText
  const value = read(firing.payload)
  return Array.isArray(value) ? formatValue(value[0]) : unreadable
}

/** @param from the index of the first entry. A negative index counts from the end. */
export function entryViewsOf({ job, history, scheduledAt }: Firing, from = 0): EntryView[] {
  const definition = definitionOf(job)
  let lastAt = scheduledAt
  return history!.entries.slice(from).flatMap((text) => {
    const entry = readEntry(text)
    if (entry !== undefined && ('note' in entry || entry.is === 'headerKeys')) return []
    lastAt = entry?.at ?? lastAt
    const state = entry && 'key' in entry ? definition.stateAt(String(entry.key)) : undefined
    return {
      ...unreadableView,
      ...(entry && toViewFields(entry, history!.signals)),
      at: lastAt,
      state: state === undefined ? '' : state.flow + state.name,
    }
  })
}

export function signalViewOf(
  disposition: string,
  storedSignal: StoredSignal = { at: 0, text: '' },
): EntryView {
  const signal = read(storedSignal.text)
  if (!v.is(signalSchema, signal)) return { ...unreadableView, at: storedSignal.at }
  const { order = 'event', key: step = '', by = '', event = by } = signal
  const action = order === 'cancel' ? 'compensate' : order
  // The data of a consumed event is shown in the result of the step that consumed it.
  const result = action === 'event' && disposition !== 'heard' ? formatValue(signal.value) : ''
  return {
    ...unreadableView,
    at: storedSignal.at,
    kind: `${disposition}.${action}`,
    step,
    name: sanitize(event),
    result,
  }
}

function toViewFields(entry: Entry, signals: readonly StoredSignal[]): Partial<EntryView> {
  switch (entry.is) {
    case 'start':
    case 'headerKeys':
      return { kind: entry.is }
    case 'begin':
    case 'enter':
    case 'again':
      return { kind: entry.is, step: entry.key }
    case 'end': {
      const { status, next = '', error = '', writes } = entry
      const isEmpty = Object.values(writes ?? {}).every((one) => one === undefined)
      return {
        kind: `end.${status}`,
        step: entry.key,
        name: next,
        why: sanitize(error),
        result: isEmpty ? '' : formatValue(writes),
      }
    }
    case 'turn':
      return { kind: `turn.${entry.to}`, why: sanitize(entry.why) }
    case 'heard':
      return {
        ...signalViewOf(entry.refusal ? 'refused' : 'heard', signals[entry.index]),
        why: sanitize(entry.refusal ?? ''),
      }
    case 'finish':
      return { kind: `finish.${entry.verdict}`, why: sanitize(entry.why) }
  }
}

function formatValue(value: unknown): string {
  return value === undefined ? '' : sanitize(inspect(value, { depth: 6 }))
}
