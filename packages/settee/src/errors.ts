/** The closed error table of the command line. */
import { defineErrors, type ErrorFactory } from '@settee/kit'

export const cliErrors = {
  SETTEE_CLI_USAGE: {
    retryable: false,
    summary: 'A command was called in a way it does not know.',
  },
  SETTEE_CLI_UNREACHABLE: { retryable: true, summary: 'No control plane answers.' },
  SETTEE_CLI_UNANSWERED: {
    retryable: false,
    summary: 'A change was sent, but no answer came: it may have happened.',
  },
  SETTEE_CLI_REFUSED: { retryable: false, summary: 'The control plane refused what was asked.' },
  SETTEE_CLI_UNVERIFIED: { retryable: false, summary: 'The record of changes cannot be trusted.' },
  SETTEE_CLI_FOLDER_EXISTS: {
    retryable: false,
    summary: 'The folder of a new project exists and is not empty.',
  },
  SETTEE_CLI_FOLDER_UNUSABLE: {
    retryable: false,
    summary: 'The folder of a new project cannot be created or written.',
  },
  SETTEE_CLI_PACK_FAILED: {
    retryable: false,
    summary: 'Settee could not be built and packed for a new project.',
  },
} as const

export const cliError: ErrorFactory<keyof typeof cliErrors> = defineErrors(cliErrors)
