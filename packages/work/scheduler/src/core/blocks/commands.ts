/** The journal commands of blocks. */
import { bytes, list, oneOf, struct, text, uint } from '@settee/kit/internal/fields'
import { statusOfKind, type BlockKind } from './block.ts'

// prettier-ignore
export const blockFields = {
  job: text, kind: oneOf(Object.keys(statusOfKind) as BlockKind[]), line: text, write: uint, checksum: uint,
  at: uint, keptUntilMs: uint, sizeBytes: uint, filter: bytes, ids: bytes,
}
const { ids, ...description } = blockFields

export const outcomeRoom = struct({ maxCount: uint, maxBytes: uint })

export const blockCommandFields = {
  /** From now on, ordinary jobs are evicted in blocks, and their outcomes are kept. */
  useBlocks: outcomeRoom,
  /**
   * Adds a block whose row is stored. It gets those of the `firings` that still have their version,
   * and the firings of the `merged` blocks that still have its kind.
   */
  pack: struct({ ...description, firings: ids, versions: list(uint), merged: list(uint) }),
  /** Brings firings of a block back into memory. `at` is when the first of the others is due. */
  unpack: struct({ write: uint, at: uint, firings: list(bytes) }),
  /** Gives up a block whose row is lost. */
  dropBlock: struct({ write: uint }),
  /** Forgets the firings that ended before a time, and the oldest blocks beyond a size. */
  expire: struct({ before: uint, maxBytes: uint }),
}
