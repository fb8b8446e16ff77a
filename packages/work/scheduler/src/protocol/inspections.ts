/**
 * An inspection gives texts, such as a history, to a worker and returns its answer. It has no run
 * and no journal command, and the scheduler parses none of the texts.
 *
 *     client ─ inspect ─► scheduler ─ a ticket, in the response to a poll ─► worker
 *                                   ◄─ readInspection, …, answerInspection ─┘
 */
import { exchange } from '@settee/bolt/internal'
import { list, optional, struct, text, uint } from '@settee/kit/internal/fields'
import { ticketFields } from './frames.ts'
import { largeText } from '../histories/protocol/fields.ts'

/** How long the scheduler may hold the request `inspect`. */
export const inspectionWaitMs = 30_000

export interface InspectionPage {
  readonly texts: readonly string[]
  readonly textCount: number
}

export const inspectionExchanges = {
  inspect: exchange('inspect', struct({ job: text, id: text, text: largeText }), largeText),
  /** The response is empty if the inspection has ended. */
  readInspection: exchange(
    'readInspection',
    struct({ ...ticketFields, from: uint }),
    optional(struct<InspectionPage>({ texts: list(largeText), textCount: uint })),
  ),
  answerInspection: exchange(
    'answerInspection',
    struct({ ...ticketFields, text: largeText }),
    struct({}),
  ),
}
