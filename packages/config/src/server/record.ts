/** What stands in the record of changes: short, and without secrets. The whole is in the history. */
import type { Changed } from '../api.ts'
import type { DocumentKey } from '../core/store.ts'
import type { Values } from './values.ts'

const maxLength = 1000

export function describeChanges(changes: readonly Changed[]): { before: string; after: string } {
  const side = (name: 'before' | 'after'): string =>
    cut(changes.map((one) => `${one.key}=${one[name] ?? '(not set)'}`).join(', '))
  return { before: side('before'), after: side('after') }
}

export function undoOf(key: DocumentKey, to: number, ifVersion: number) {
  return { method: 'revert', request: { ...key, to, ifVersion } }
}

/** No value at all: one under a key with a slip of the pen may be a secret too. */
export function recordOf({ values, content: _content, dryRun, ...rest }: Values): Values | null {
  if (dryRun === true) return null
  return values ? { ...rest, keys: cut(Object.keys(values).join(', ')) } : rest
}

function cut(text: string): string {
  // A copy: a slice would keep the whole text alive.
  return text.length > maxLength ? `${Buffer.from(text.slice(0, maxLength)).toString()}…` : text
}
