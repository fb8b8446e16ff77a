/** What an archive in files or in tables reports about itself. */
import type { ArchiveGap } from './block-store.ts'

export interface ArchiveStatus {
  /** When the oldest record ended, in ms since the Unix epoch; null if there is none. */
  readonly oldestAt: number | null
  readonly count: number
  readonly sizeBytes: number
  readonly maxAgeMs: number
  readonly maxBytes: number
  /** False if the archive is in memory only. */
  readonly isDurable: boolean
  /** True if all nodes share the archive, in the journal's database. */
  readonly isShared?: boolean
  /** The newest 20 gaps, oldest first. */
  readonly gaps: readonly ArchiveGap[]
}
