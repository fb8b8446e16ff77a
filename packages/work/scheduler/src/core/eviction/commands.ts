/** The journal commands of eviction. */
import { list, optional, struct, text, uint } from '@settee/kit/internal/fields'
import { largeSignals, largeText } from '../../histories/protocol/fields.ts'
import { head } from './head.ts'

/** `write` identifies the head row. A command has no effect if the firing has another one. */
const target = { job: text, firing: uint, write: uint }

// prettier-ignore
export const evictionCommandFields = {
  /**
   * Applies only if the firing still has this due time, these counts and the head row `previousWrite`
   * (0 for none), whose parts the new one may list.
   */
  evict: struct({
    firing: uint, dueAt: uint, entryCount: uint, signalCount: uint, write: uint, checksum: uint, previousWrite: uint,
  }),
  /** `payload` is empty for a durable firing. Without a `head`, the firing is given up. */
  wake: struct({ ...target, head: optional(head), payload: largeText }),
  /** Copies the last entries and signals of the rows back into the state, and finally the payload. */
  refill: struct({
    ...target, entryEnd: uint, entries: list(largeText), signalEnd: uint, signals: largeSignals,
    payload: optional(largeText),
  }),
}
