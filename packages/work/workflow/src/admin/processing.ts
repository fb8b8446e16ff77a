/** Finds the entry in which a worker has consumed, applied or refused a signal. */
import type { Firing } from '@settee/scheduler/internal/module'
import { readEntry } from '../core/entries.ts'

/** @param from only the entries from this index on count. */
export function findProcessing(
  { history }: Firing,
  signalIndex: number,
  from: number,
): { readonly refusal?: string } | undefined {
  const { entries } = history!
  for (let i = entries.length - 1; i >= from; i--) {
    const [head = ''] = entries[i]!.split('\n', 1)
    if (!head.includes(`"signal":${signalIndex}`)) continue
    const entry = readEntry(head)
    if ('signal' in entry && entry.signal === signalIndex)
      return entry.is === 'processed' ? entry : {}
  }
  return undefined
}
