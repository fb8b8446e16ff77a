/** The error codes of `server`. */
import { defineErrors, type ErrorFactory } from '@settee/kit/internal'

export const serverErrors = {
  SETTEE_BACKUP_UNREADABLE: {
    retryable: false,
    summary:
      'The file is not a backup, is truncated or modified, or was written by a newer release.',
  },
  SETTEE_BACKUP_REFUSED: {
    retryable: false,
    summary:
      'There is nothing to back up, the backup would be incomplete, or the target of a restore is not empty.',
  },
  SETTEE_BACKUP_BUSY: { retryable: true, summary: 'Another backup is in progress.' },
  SETTEE_BACKUP_HALF_RESTORED: {
    retryable: false,
    summary: 'A restore into this folder, or a repair of it, did not finish.',
  },
  SETTEE_EMBEDDED_IN_USE: {
    retryable: false,
    summary: 'Another process uses the folder or database of the embedded control plane.',
  },
  SETTEE_EMBEDDED_ISOLATED: {
    retryable: true,
    summary: 'A starting instance with --embedded.instances replicas cannot reach the leading one.',
  },
} as const

export const serverError: ErrorFactory<keyof typeof serverErrors> = defineErrors(serverErrors)
