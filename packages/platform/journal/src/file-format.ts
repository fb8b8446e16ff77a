/**
 * The first eight bytes of every journal file: its type and its format version. Future formats must
 * keep these bytes and the checksum that covers them in place, so that an older release can
 * distinguish a newer file from a damaged one.
 */
import { isSetteeError, refuseNewerVersion, type SetteeError } from '@settee/kit/internal'
import { journalError } from './errors.ts'
import { formatError } from './unreadable.ts'

export const segmentMagic = 0x53_54_53_47 // STSG
export const snapshotMagic = 0x53_54_53_4e // STSN
/** The size of the magic number and the version. */
export const formatBytes = 8
/** The version of both segments and snapshots, which change together. */
const formatVersion = 1

/** The files of release 0157875, which the folder `legacy` reads. */
export const legacySegmentMagic = 0x53_54_4a_4c // STJL
export const legacySnapshotMagic = 0x53_54_4a_53 // STJS

export function writeFormat(view: DataView, magic: number): void {
  view.setUint32(0, magic)
  view.setUint32(4, formatVersion)
}

/**
 * Checks the type and format version of a file whose checksum is correct.
 * @throws SETTEE_JOURNAL_FORMAT if another release wrote the file, SETTEE_JOURNAL_CORRUPT if it is
 *   another kind of file.
 */
export function checkFormat(file: string, view: DataView, magic: number): void {
  const actualMagic = view.getUint32(0)
  if (actualMagic === legacySegmentMagic || actualMagic === legacySnapshotMagic) {
    throw journalError(
      'SETTEE_JOURNAL_FORMAT',
      `${file} belongs to a journal of release 0157875, which holds one state machine; open its ` +
        'directory with createFileJournal, which migrates it, or choose another directory',
      { details: { file, isLegacy: true } },
    )
  }
  if (actualMagic !== magic) throw corrupt(file, 0, 'it is another kind of file')
  const version = view.getUint32(4)
  refuseNewerVersion(file, version, formatVersion, (message, { details }) =>
    formatError(message, { details: { file, ...details } }),
  )
  if (version !== formatVersion) throw corrupt(file, 4, `there is no format version ${version}`)
}

/** Whether {@link checkFormat} has refused a file because release 0157875 wrote it. */
export function isLegacyFormatError(error: unknown): boolean {
  return isSetteeError(error, 'SETTEE_JOURNAL_FORMAT') && error.details['isLegacy'] === true
}

/**
 * Creates the error for a damaged file.
 * @param offset the position of the damage in the file.
 */
export function corrupt(file: string, offset: number, description: string): SetteeError {
  return createCorruptError(`${file} is damaged at offset ${offset}: ${description}`, {
    file,
    offset,
  })
}

/** Creates the error for a required file that is missing. */
export function missing(file: string, reason: string): SetteeError {
  return createCorruptError(`${file} is missing: ${reason}`, { file })
}

function createCorruptError(
  description: string,
  details: Readonly<Record<string, unknown>>,
): SetteeError {
  return journalError(
    'SETTEE_JOURNAL_CORRUPT',
    `${description}; stop the process if it runs, and run \`settee repair --data DIR --dry-run\`, which ` +
      'lists the damage; restore the directory from a backup only if the repair would lose more',
    { details },
  )
}
