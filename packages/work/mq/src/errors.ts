/** The error codes of `mq`. */
import { defineErrors, type ErrorFactory, type SetteeError } from '@settee/kit/internal'

/** The error codes of the message queue, each with its meaning and whether it is retryable. */
export const mqErrors = {
  SETTEE_MQ_BAD_OPTION: {
    retryable: false,
    summary: 'A name or an option is invalid. For a message, `details.field` names the field.',
  },
  SETTEE_MQ_BAD_FILTER: {
    retryable: false,
    summary: 'A SQL92 filter is invalid or exceeds a limit. The message gives the position.',
  },
  SETTEE_MQ_BAD_BODY: {
    retryable: false,
    summary:
      'A message body cannot be encoded or decoded, or does not match the schema of its topic.',
  },
  SETTEE_MQ_TOO_LARGE: {
    retryable: false,
    summary: 'The body or the properties of a message exceed their size limit.',
  },
  SETTEE_MQ_UNSUPPORTED: {
    retryable: false,
    summary:
      'This queue does not support the operation, or does not support it inside a transaction.',
  },
  SETTEE_MQ_BUSY: {
    retryable: true,
    summary: 'Too many operations are in progress; nothing was done.',
  },
  SETTEE_MQ_FULL: {
    retryable: true,
    summary: 'A backlog or count limit is reached, or the disk is full; nothing was stored.',
  },
  SETTEE_MQ_UNREACHABLE: {
    retryable: true,
    summary: 'The queue could not be reached in time; nothing was done.',
  },
  SETTEE_MQ_UNCONFIRMED: {
    retryable: true,
    summary:
      'The queue did not confirm the operation, which may have succeeded; send again with the id in `details.id`.',
  },
  SETTEE_MQ_LEASE_LOST: {
    retryable: false,
    summary: 'The lease on a message has ended, and another consumer may be handling the message.',
  },
  SETTEE_MQ_TIMEOUT: {
    retryable: true,
    summary: 'A handler exceeded its `timeoutMs`; the attempt counts as failed.',
  },
  SETTEE_MQ_CONFLICT: {
    retryable: true,
    summary:
      'The group cannot use these tags or this filter, or the id belongs to a different message.',
  },
  SETTEE_MQ_NOT_FOUND: {
    retryable: false,
    summary: 'The topic, group or message does not exist, or has been removed.',
  },
  SETTEE_MQ_REFUSED: {
    retryable: false,
    summary:
      'The server refused the request, for example because of a wrong token; the message gives the reason.',
  },
  SETTEE_MQ_FORMAT: {
    retryable: false,
    summary: 'The data is in a format that this release cannot read.',
  },
  SETTEE_MQ_CLOSED: {
    retryable: false,
    summary: 'The application or the queue is stopping.',
  },
} as const

/** A code in {@link mqErrors}. */
export type MqErrorCode = keyof typeof mqErrors

export const mqError: ErrorFactory<MqErrorCode> = defineErrors(mqErrors)

export function badOption(message: string, field = ''): SetteeError {
  return mqError('SETTEE_MQ_BAD_OPTION', message, { details: { field } })
}
