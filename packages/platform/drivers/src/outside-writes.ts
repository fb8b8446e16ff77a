/** Lets a mode (AT or XA) see the statements that are sent outside of global transactions. */
import type { Tracer } from '@settee/kit/internal'

/**
 * The placeholder xid of a statement that runs outside of global transactions, but that the mode
 * handles anyway.
 */
export const outsideXid = 'none (outside)'

export interface OutsideWrites {
  /** False when {@link xidOf} never returns {@link outsideXid}. */
  readonly isChecked: boolean
  /** Traces the statements that the driver sends unchanged. */
  readonly tracer: Tracer
  /**
   * Called for each statement outside of global transactions, in the context of its caller.
   * @returns {@link outsideXid} if the mode handles the statement; undefined if the driver sends it
   *   unchanged.
   */
  xidOf(text: unknown): string | undefined
}

/** The optional hook through which an adapter reports outside writes. XA mode has none. */
export interface SeesOutsideWrites {
  readonly outsideWrites?: OutsideWrites | undefined
}
