/** The error for a journal directory that cannot be opened, with the cause and the remedy. */
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { journalError } from './errors.ts'
import { isNoSpace } from './file-errors.ts'

const permissionRemedy =
  'give this user the right to read and write it, or choose another directory'
const pathConflictRemedy =
  'move away the file or directory that is in the way, or choose another directory'
const fileLimitRemedy = 'raise the limit of open files (ulimit -n) and start again'

/** Remedies by the error code of the file system. */
const remedies: Readonly<Record<string, string>> = {
  EACCES: permissionRemedy,
  EPERM: permissionRemedy,
  EROFS: 'mount its file system for writing, or choose another directory',
  EEXIST: pathConflictRemedy,
  EISDIR: pathConflictRemedy,
  ENOTDIR: pathConflictRemedy,
  ENOENT: 'create the target of the symbolic link in its path, for example by mounting its disk',
  EMFILE: fileLimitRemedy,
  ENFILE: fileLimitRemedy,
  EIO: 'check the disk; if it is broken, restore the directory from a backup to another disk',
}

/**
 * Converts an error from opening the journal in `dir` to a typed error. `segmentBytes` is the space
 * that a new segment needs.
 */
export function describeOpenError(dir: string, segmentBytes: number, error: unknown): unknown {
  if (isSetteeError(error)) return error
  if (isNoSpace(error)) {
    return journalError(
      'SETTEE_JOURNAL_FULL',
      `the disk of ${dir} has no space for the journal (${messageOf(error)}); ` +
        `make space for ${Math.ceil(segmentBytes / 2 ** 20)} MiB and start again`,
      { cause: error },
    )
  }
  const isFileSystemError = error instanceof Error && 'syscall' in error
  if (!isFileSystemError) return error
  const { code = '' } = error as NodeJS.ErrnoException
  return journalError(
    'SETTEE_JOURNAL_DIR_UNUSABLE',
    `the journal directory ${dir} cannot be used (${messageOf(error)}); ` +
      (remedies[code] ?? 'choose another directory'),
    { cause: error },
  )
}
