/** The error codes of the control plane's tables. Applications do not load them. */
import { defineErrors, type ErrorFactory } from '@settee/kit/internal'

export const tableErrors = {
  SETTEE_JOURNAL_TABLE_AWAY: {
    retryable: true,
    summary:
      "A statement on the control plane's tables failed or timed out; a write may have taken effect.",
  },
  SETTEE_JOURNAL_TABLE_FULL: {
    retryable: true,
    summary: "The disk of the control plane's tables is full.",
  },
  SETTEE_JOURNAL_TABLE_UNUSABLE: {
    retryable: false,
    summary:
      'A table of the control plane, or its SQLite file, is missing, damaged or not permitted.',
  },
} as const

export const tableError: ErrorFactory<keyof typeof tableErrors> = defineErrors(tableErrors)
