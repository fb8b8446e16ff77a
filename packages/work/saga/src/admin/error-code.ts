/** Finds the code of the error that a saga has failed with, or is held up by. */
import { isErrorCode } from '@settee/durable/internal/core'
import type { OpenItem } from '@settee/scheduler/internal/module'
import { readEntry } from './log-views.ts'

/** That is the newest failure that no later attempt of its step has overcome. */
export function errorCodeOf({ firing }: Pick<OpenItem, 'firing'>): string | undefined {
  const texts = firing?.history!.entries ?? []
  if (!texts.some((text) => text.includes('"cause":'))) return undefined
  const endedKeys = new Set<string>()
  for (const text of texts.toReversed()) {
    const entry = readEntry(text)
    if (entry?.is === 'finish' && entry.verdict === 'succeeded') return undefined
    if (entry?.is !== 'end' || endedKeys.has(entry.key)) continue
    if (isErrorCode(entry.cause)) return entry.cause
    endedKeys.add(entry.key)
  }
  return undefined
}
