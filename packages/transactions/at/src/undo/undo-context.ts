/**
 * The `context` column of undo_log: how `rollback_info` was written, as `key=value` pairs joined by
 * `&`. Seata's equivalent: org.apache.seata.rm.datasource.undo.{UndoLogConstants, AbstractUndoLogManager}.
 *
 * ```
 * serializer=jackson&compressorType=NONE
 * serializer=jackson&compressorType=ZIP&map=4194304&subId=71,72
 * serializer=#settee-v2:jackson&compressorType=NONE      a record has an extension
 * ```
 */
import { refuseNewerMarker } from '@settee/kit/internal'
import { txError } from '@settee/tx/internal/resource'

/** The context of a log that is plain Jackson JSON. */
export const undoContext = 'serializer=jackson&compressorType=NONE' as const

/** The context of a log that is Jackson JSON in a ZIP archive. */
export const zippedUndoContext = 'serializer=jackson&compressorType=ZIP' as const

/** Java clients have no such serializer, so they refuse the log. @format */
const extendedSerializer = '#settee-v2:jackson'

/** Returns `context`, with the marker of version 2 if a record of the JSON `log` has an extension. */
export function markContext(context: string, log: string): string {
  // No value can contain this text, because JSON escapes the quotes in a string.
  return log.includes(',"setteeExtension":')
    ? context.replace('jackson', extendedSerializer)
    : context
}

export interface UndoContext {
  /** The constant of org.apache.seata.core.compressor.CompressorType, such as `NONE`. */
  readonly compressor: string
  /**
   * For a log that was split because of MySQL's packet limit: the branch ids of the rows that hold
   * its remaining parts.
   */
  readonly subIds: readonly string[]
}

/**
 * Parses a context, ignoring unknown keys.
 * @throws SETTEE_TX_BAD_UNDO_LOG for a serializer other than Jackson.
 */
export function readUndoContext(text: string): UndoContext {
  const entries = new Map<string, string>()
  for (const pair of text.split('&')) {
    const equals = pair.indexOf('=')
    if (equals > 0) entries.set(pair.slice(0, equals), pair.slice(equals + 1))
  }
  const serializer = entries.get('serializer') ?? ''
  if (serializer !== 'jackson' && serializer !== extendedSerializer) {
    refuseNewerMarker('a row of undo_log', serializer, (message, options) =>
      txError('SETTEE_TX_BAD_UNDO_LOG', message, options),
    )
    throw unreadable(text, 'serializer', 'set client.undo.logSerialization=jackson there')
  }
  const subIds = entries.get('subId') ?? ''
  return {
    compressor: (entries.get('compressorType') ?? 'NONE').toUpperCase(),
    subIds: subIds === '' ? [] : subIds.split(','),
  }
}

/**
 * Checks that a log is plain JSON in one row.
 * @throws SETTEE_TX_BAD_UNDO_LOG when it is not.
 */
export function checkUndoContext(text: string): void {
  if (readUndoContext(text).compressor !== 'NONE') {
    throw unreadable(text, 'compressor', 'set client.undo.compress.enable=false there')
  }
  checkNotSplit(text)
}

/**
 * Checks that a log is in one row.
 * @throws SETTEE_TX_BAD_UNDO_LOG when it is split.
 */
export function checkNotSplit(text: string): void {
  if (readUndoContext(text).subIds.length === 0) return
  throw unreadable(text, 'multi-row layout', "raise the database's max_allowed_packet there")
}

/** The error for a log whose encoding Settee cannot read. */
export function unreadable(text: string, feature: string, remedy: string): Error {
  return txError(
    'SETTEE_TX_BAD_UNDO_LOG',
    `the undo log has a ${feature} that Settee cannot read (its context is ` +
      `${JSON.stringify(text.slice(0, 200))}); roll it back in the application that wrote it, and ${remedy}`,
  )
}
