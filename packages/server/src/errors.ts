/** The closed error table of `server`. */
import { defineErrors, type ErrorFactory } from '@settee/kit'

export const serverErrors = {
  SETTEE_BACKUP_UNREADABLE: {
    retryable: false,
    summary: 'A file is no backup, is cut off or changed, or was made by a newer release.',
  },
  SETTEE_BACKUP_REFUSED: {
    retryable: false,
    summary: 'There is nothing to back up, or the target of a restore is not empty.',
  },
  SETTEE_BACKUP_BUSY: { retryable: true, summary: 'Another backup is under way.' },
  SETTEE_BACKUP_HALF_RESTORED: {
    retryable: false,
    summary: 'A restore into this folder has not ended.',
  },
} as const

export const serverError: ErrorFactory<keyof typeof serverErrors> = defineErrors(serverErrors)
