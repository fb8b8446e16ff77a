/**
 * How far a topic has been transferred to the queue of another site.
 *
 * The importing queue stores its position in the same record as each message, and accepts a batch
 * only from a sender that names that position. The exporting queue stores the position that it has
 * last learned, and moves the cursor of the site's group to it.
 */
import {
  formatVersion,
  oneOf,
  optional,
  struct,
  text,
  uint,
  type Field,
} from '@settee/kit/internal/fields'

export interface Position {
  /** Counts the changes of the position, so that a late request never matches it again. */
  readonly serial: number
  /** The offset after the last transferred message, in the exporting topic. */
  readonly next: number
  /** A hash of that message. It differs if a restored or new queue has reused the offset. */
  readonly mark: string
}

export interface StoredPosition extends Position {
  readonly format: number
  readonly key: string
  /** The local topic. */
  readonly topic: string
  /** Only for an export. */
  readonly lastDiscontinuity?: LastDiscontinuity | undefined
}

export interface LastDiscontinuity {
  readonly kind: 'diverged' | 'gap'
  /** In ms since the Unix epoch. */
  readonly at: number
}

export const noPosition: Position = { serial: 0, next: 0, mark: '' }
const positionFields = { serial: uint, next: uint, mark: text }
export const position: Field<Position> = struct(positionFields)
export const lastDiscontinuity: Field<LastDiscontinuity | undefined> = optional(
  struct({ kind: oneOf(['diverged', 'gap'] as const), at: uint }),
)
export const storedPosition: Field<StoredPosition> = struct({
  format: formatVersion('the position of a transfer between sites', 2),
  key: text,
  topic: text,
  ...positionFields,
  lastDiscontinuity,
})

/** Fills the place of a position in a record, so that later fields can follow. */
export const blankPosition: StoredPosition = { ...noPosition, format: 2, key: '', topic: '' }

/** The prefix of the groups that hold the messages that have not crossed to a site. */
export const siteGroupPrefix = '%SITE%'

export function exportKeyOf(subscriptionId: number): string {
  return `out ${subscriptionId}`
}

export function isSamePosition(one: Position, other: Position): boolean {
  return one.serial === other.serial && one.next === other.next && one.mark === other.mark
}

/**
 * Why an export continues at its own cursor instead of the importer's position. `diverged`: the
 * exporting queue was restored or recreated. `gap`: the importer lacks messages that it had
 * confirmed, and they cannot be sent again.
 */
export const discontinuities = ['none', 'diverged', 'gap'] as const
export type Discontinuity = (typeof discontinuities)[number]

export interface ExportState {
  readonly cursor: number
  /** The offset of the topic's next message. */
  readonly end: number
  readonly confirmed: Position
}

/**
 * Decides where an export continues after the importer has reported a new position. The cursor
 * moves back only for an importer that knows the mark, so it cannot ask for older messages.
 * @param mark the mark of the message before `reported.next`; undefined if it is not stored.
 */
export function reconcile(
  { cursor, end, confirmed }: ExportState,
  reported: Position,
  mark: string | undefined,
): { cursor: number; discontinuity: Discontinuity } {
  const { next } = reported
  if (next > end || (mark !== undefined && mark !== reported.mark))
    return { cursor, discontinuity: 'diverged' }
  // The cursor may be ahead because an operator has skipped messages.
  if (next >= confirmed.next) return { cursor: Math.max(cursor, next), discontinuity: 'none' }
  if (mark !== undefined) return { cursor: next, discontinuity: 'none' }
  return { cursor, discontinuity: 'gap' }
}
