/**
 * Builds change log entries, which are short and contain no secrets. The history has the full
 * content.
 */
import type { Change, Difference } from '@settee/boot/internal'
import type { Changed } from '../api.ts'
import type { Document, DocumentKey } from '../core/store.ts'
import { contentOf, diffContent, type Values } from './values.ts'

const maxLength = 1000

export function describeChanges(changes: readonly Changed[]): { before: string; after: string } {
  const formatSide = (name: 'before' | 'after'): string =>
    truncate(changes.map((one) => `${one.key}=${one[name] ?? '(not set)'}`).join(', '))
  return { before: formatSide('before'), after: formatSide('after') }
}

type Undo = NonNullable<Difference['undo']>

/**
 * The reverts have their own `ifMatch`, because the health gate and other protocols write their
 * entries directly, and because the state may change while a request waits for the instances.
 */
export function buildRevert(key: DocumentKey, to: number, version: number): Undo {
  const ifMatch = { version, canRevert: true }
  return { method: 'revert', request: { ...key, to, ifVersion: version, ifMatch } }
}

export function buildAbort({ dataId: application, namespace }: DocumentKey, version: number): Undo {
  const ifMatch = { version, state: 'running' }
  return { method: 'abort', request: { application, namespace, ofVersion: version, ifMatch } }
}

/** Describes how the rollout of a document has just ended: published to all, or rolled back. */
export function describeRolloutEnd(
  document: Document,
): Pick<Change, 'message' | 'before' | 'after' | 'undo'> {
  const { version, base, isTakenBack } = document.versions.at(-1)!
  const [from, to] = isTakenBack ? [version, base] : [base, version]
  return {
    message: `${isTakenBack ? 'rolled back' : 'published'} version ${version} of "${document.key.dataId}"`,
    ...describeChanges(diffContent(document, contentOf(document, from), contentOf(document, to))),
    undo: isTakenBack ? null : buildRevert(document.key, base, version),
  }
}

/**
 * Returns the request as the change log stores it: with keys but without values, because a value
 * under a misspelled key may be a secret.
 */
export function recordOf({ values, content: _content, dryRun, ...rest }: Values): Values | null {
  if (dryRun === true) return null
  return values ? { ...rest, keys: truncate(Object.keys(values).join(', ')) } : rest
}

function truncate(text: string): string {
  // Copies the text, because a slice would keep the whole string in memory.
  return text.length > maxLength ? `${Buffer.from(text.slice(0, maxLength)).toString()}…` : text
}
