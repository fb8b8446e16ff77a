/** The options of a file journal, and their validation. */
import {
  durationOrZeroRange,
  numberOption,
  processLogger,
  sizeRange,
  systemClock,
  systemRandom,
  type Clock,
  type NumberRange,
  type Random,
} from '@settee/kit/internal'
import { batchHeaderBytes, recordHeaderBytes } from './batch-format.ts'
import { badOption } from './errors.ts'
import { nodeFiles, type JournalFiles } from './files.ts'
import { defaultLingerMs } from './linger.ts'
import { markedSize, sectorBytes } from './sector-marks.ts'
import { segmentHeaderBytes } from './segment-header.ts'

export interface FileJournalOptions {
  /** A directory that only the journal uses. It is created if it is missing. */
  readonly dir: string
  /** Size of a segment, which must hold one record. Default 64 MiB, at most 1 TiB. */
  readonly segmentBytes?: number
  /** Limit of one record. Default 8 MiB, at most 1 GiB. */
  readonly maxRecordBytes?: number
  /**
   * The limit of unflushed bytes; a single record is always accepted. Default 16 MiB, at most 1
   * GiB.
   */
  readonly maxQueuedBytes?: number
  /** Limit of a snapshot. Default 1 GiB, at most 4 GiB. */
  readonly maxSnapshotBytes?: number
  /** How long a record with `linger` waits for a flush. Default 50, and 0 under a manual clock. */
  readonly lingerMs?: number
  /**
   * Receives problems that do not prevent opening, such as a damaged file that was not needed.
   * Default: a process warning.
   */
  readonly onWarning?: (message: string) => void
  /** Default: the machine's file system. */
  readonly files?: JournalFiles
  readonly clock?: Clock
  readonly random?: Random
}

const segmentRange: NumberRange = { min: 1, max: 2 ** 40, unit: 'bytes' }
/** A batch must fit into one buffer and its length into 32 bits. */
const batchRange: NumberRange = { min: 1, max: 2 ** 30, unit: 'bytes' }

/** @throws SETTEE_JOURNAL_BAD_OPTION, naming the option and its value. */
export function resolveOptions(options: FileJournalOptions): Required<FileJournalOptions> {
  const { dir, files = nodeFiles, clock = systemClock, random = systemRandom } = options
  if (typeof dir !== 'string' || dir === '') {
    throw badOption(`dir must be the path of a directory, not ${JSON.stringify(dir)}`)
  }
  const readSizeOption = (
    name: 'segmentBytes' | 'maxRecordBytes' | 'maxQueuedBytes' | 'maxSnapshotBytes',
    fallback: number,
    range: NumberRange,
  ): number => numberOption(name, options[name], fallback, range, badOption)
  const segmentBytes = readSizeOption('segmentBytes', 64 * 2 ** 20, segmentRange)
  const maxRecordBytes = readSizeOption('maxRecordBytes', 8 * 2 ** 20, batchRange)
  const minSegmentBytes = segmentHeaderBytes + maxSpaceForRecord(maxRecordBytes)
  if (segmentBytes < minSegmentBytes) {
    throw badOption(
      `segmentBytes is ${segmentBytes}, but must be at least ${minSegmentBytes} to hold one record of ` +
        `maxRecordBytes, which is ${maxRecordBytes}`,
    )
  }
  return {
    dir,
    segmentBytes,
    maxRecordBytes,
    maxQueuedBytes: readSizeOption('maxQueuedBytes', 16 * 2 ** 20, batchRange),
    maxSnapshotBytes: readSizeOption('maxSnapshotBytes', 2 ** 30, sizeRange),
    lingerMs: numberOption(
      'lingerMs',
      options.lingerMs,
      defaultLingerMs(clock),
      durationOrZeroRange,
      badOption,
    ),
    onWarning: options.onWarning ?? processLogger.warn,
    files,
    clock,
    random,
  }
}

/**
 * The most space that a record of this size needs, wherever it starts. Besides the record, that
 * includes a batch header, the acknowledgement proof (see `writeProof`), which extends into the
 * next sector, and the batch that links to the next segment. The header and the proof may each need
 * up to 15 bytes of alignment.
 */
export function maxSpaceForRecord(recordBytes: number): number {
  return markedSize(recordHeaderBytes + recordBytes) + sectorBytes + 4 * batchHeaderBytes
}
