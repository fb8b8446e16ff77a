/** Converts job options between their values and the text used in flags and form fields. */
import type { KeyChange } from '@settee/boot/internal/api'
import { durationUnits, parseDuration } from '@settee/kit/internal'
import { defaultPolicy, type Edits, type Spec } from '../core/options.ts'
import { badOption } from '../errors.ts'

const units = Object.entries(durationUnits).toReversed()

/** Parses string values and leaves other values unchanged. The catalog validates them later. */
export function readOptions(rawOptions: Readonly<Record<string, unknown>>): Edits {
  return Object.fromEntries(
    Object.entries(rawOptions).map(([name, one]) => [
      name,
      typeof one === 'string' ? readOption(name, one) : one,
    ]),
  )
}

export function readList(text: string): string[] {
  return text
    .split(',')
    .map((one) => one.trim())
    .filter((one) => one !== '')
}

function readOption(name: string, text: string): unknown {
  if (name.endsWith('Ms')) return parseDuration(name, text)
  if (name === 'except' || name === 'next') return readList(text)
  if (name === 'labels' || name === 'backoff') {
    const pairs = readList(text).map((pair) => pair.split(/=(.*)/s, 2))
    if (pairs.some(({ length }) => length < 2))
      throw badOption(`${name} must have the form NAME=VALUE,NAME=VALUE`)
    return name === 'labels' ? Object.fromEntries(pairs) : readOptions(Object.fromEntries(pairs))
  }
  const defaults: Record<string, unknown> = { ...defaultPolicy, ...defaultPolicy.backoff }
  return typeof defaults[name] === 'number' && /^[\d.]+$/.test(text) ? Number(text) : text
}

/** Returns an empty string for an option that is not set. */
export function writeOption(name: string, value: unknown): string {
  if (typeof value === 'string') return value
  if (Array.isArray(value)) return value.join(', ')
  if (typeof value !== 'number') {
    return Object.entries(value as object)
      .map(([key, one]) => `${key}=${writeOption(key, one) || 0}`)
      .join(', ')
  }
  if (value === 0) return ''
  if (name === 'at') return new Date(value).toISOString()
  const unit = name.endsWith('Ms') ? units.find(([, ms]) => value % ms === 0) : undefined
  return unit === undefined ? String(value) : `${value / unit[1]}${unit[0]}`
}

export function writeOptions({ timing, policy, payload }: Spec): Readonly<Record<string, string>> {
  const {
    pastShards: _past,
    heldAt: _held,
    owner: _owner,
    hasHeaderKeys: _keys,
    limit: _limit,
    batch: _batch,
    hasOnFailure: _onFailure,
    schedule: _schedule,
    ...options
  } = policy
  const entries = Object.entries({ ...timing, ...options, payload })
  return Object.fromEntries(entries.map(([name, value]) => [name, writeOption(name, value)]))
}

/** Lists the changed options. A payload may be secret, so only its length is shown. */
export function changesOf(before: Spec, after: Spec): KeyChange[] {
  const [oldTexts, newTexts] = [writeOptions(before), writeOptions(after)]
  const displayValue = (key: string, text = '') =>
    (text && key === 'payload' ? `(${text.length} characters)` : text) || null
  return Object.keys(newTexts)
    .filter((key) => oldTexts[key] !== newTexts[key])
    .map((key) => ({
      key,
      before: displayValue(key, oldTexts[key]),
      after: displayValue(key, newTexts[key]),
    }))
}
