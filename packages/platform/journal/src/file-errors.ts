/** Recognises the errors of the file system that a journal can outlast. */

/**
 * Whether a file system error means that the disk, the quota or the file size limit is exhausted.
 */
export function isNoSpace(error: unknown): boolean {
  return hasCode(error, ['ENOSPC', 'EDQUOT', 'EFBIG'])
}

/** Whether an error means that this process, or the machine, has too many open files. */
export function isOutOfDescriptors(error: unknown): boolean {
  return hasCode(error, ['EMFILE', 'ENFILE'])
}

function hasCode(error: unknown, codes: readonly unknown[]): boolean {
  return (
    typeof error === 'object' && error !== null && 'code' in error && codes.includes(error.code)
  )
}
