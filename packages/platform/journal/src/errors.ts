/** The error codes of `journal`. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

export const journalErrors = {
  SETTEE_JOURNAL_FULL: {
    retryable: true,
    summary: 'The disk is full; new work is refused until there is space again.',
  },
  SETTEE_JOURNAL_BUSY: {
    retryable: true,
    summary: 'Too much data is waiting for the current flush; try again.',
  },
  SETTEE_JOURNAL_FAILED: {
    retryable: false,
    summary: 'A write or flush failed, so the journal accepts no more records; restart to recover.',
  },
  SETTEE_JOURNAL_NOT_LEADER: {
    retryable: true,
    summary: 'Another process is the leader; pending records may or may not have been stored.',
  },
  SETTEE_JOURNAL_CLOSED: {
    retryable: false,
    summary: 'The journal is not open.',
  },
  SETTEE_JOURNAL_RECORD_TOO_LARGE: {
    retryable: false,
    summary: 'A record or snapshot is larger than its limit.',
  },
  SETTEE_JOURNAL_CORRUPT: {
    retryable: false,
    summary: 'Journal files are damaged or missing in a way that a crash cannot explain.',
  },
  SETTEE_JOURNAL_FORMAT: {
    retryable: false,
    summary: 'Another release wrote the journal, in a format that this one does not read.',
  },
  SETTEE_JOURNAL_LOCKED: {
    retryable: false,
    summary: 'Another process has the journal open.',
  },
  SETTEE_JOURNAL_DIR_UNUSABLE: {
    retryable: false,
    summary: 'The directory of the journal cannot be created, read or written.',
  },
  SETTEE_JOURNAL_BAD_OPTION: {
    retryable: false,
    summary: 'An option of the journal has an invalid value.',
  },
  SETTEE_JOURNAL_SNAPSHOT_FAILED: {
    retryable: true,
    summary: 'A snapshot could not be saved; the records after the previous snapshot are kept.',
  },
  SETTEE_JOURNAL_APPLY_FAILED: {
    retryable: false,
    summary: 'A state machine threw while it applied a command, so its state is unknown.',
  },
  SETTEE_JOURNAL_ERASURE_PENDING: {
    retryable: true,
    summary: 'An erasure is recorded, but the archive could not be rewritten yet.',
  },
  SETTEE_JOURNAL_ARCHIVE_UNREADABLE: {
    retryable: false,
    summary: 'A record may be in a part of the archive that could not be read.',
  },
} as const

export const journalError: ErrorFactory<keyof typeof journalErrors> = defineErrors(journalErrors)

export function badOption(message: string): SetteeError {
  return journalError('SETTEE_JOURNAL_BAD_OPTION', message)
}
