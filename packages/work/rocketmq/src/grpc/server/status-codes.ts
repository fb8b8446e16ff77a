/** Maps Settee's errors to RocketMQ status codes, from which clients decide whether to retry. */
import { isSetteeError, type Clock, type Logger } from '@settee/kit/internal'
import { mqError } from '@settee/mq/internal/protocol'
import { codes, nameOfCode, type CodeName } from '../protocol/codes.ts'
import type { Status } from '../protocol/messages.ts'

export const ok: Status = { code: codes.OK, message: 'ok' }

/**
 * The key is the suffix of the error code, followed by the field name if the status depends on the
 * field. Any other error is reported as a server failure.
 */
const codeNamesByError: Readonly<Record<string, CodeName>> = {
  'BAD_OPTION topic': 'ILLEGAL_TOPIC',
  'BAD_OPTION group': 'ILLEGAL_CONSUMER_GROUP',
  'BAD_OPTION id': 'ILLEGAL_MESSAGE_ID',
  'BAD_OPTION tag': 'ILLEGAL_MESSAGE_TAG',
  'BAD_OPTION key': 'ILLEGAL_MESSAGE_KEY',
  'BAD_OPTION orderKey': 'ILLEGAL_MESSAGE_GROUP',
  'BAD_OPTION property': 'ILLEGAL_MESSAGE_PROPERTY_KEY',
  'BAD_OPTION delay': 'ILLEGAL_DELIVERY_TIME',
  'BAD_OPTION type': 'MESSAGE_PROPERTY_CONFLICT_WITH_TYPE',
  'BAD_OPTION body': 'MESSAGE_BODY_EMPTY',
  'BAD_OPTION invisibleDuration': 'ILLEGAL_INVISIBLE_TIME',
  BAD_OPTION: 'BAD_REQUEST',
  BAD_FILTER: 'ILLEGAL_FILTER_EXPRESSION',
  UNSUPPORTED: 'UNSUPPORTED',
  FORMAT: 'BAD_REQUEST',
  REFUSED: 'BAD_REQUEST',
  'TOO_LARGE body': 'MESSAGE_BODY_TOO_LARGE',
  TOO_LARGE: 'MESSAGE_PROPERTIES_TOO_LARGE',
  LEASE_LOST: 'INVALID_RECEIPT_HANDLE',
  CONFLICT: 'ILLEGAL_FILTER_EXPRESSION',
  // Only a half message can be missing, because topics and groups are created on first use.
  NOT_FOUND: 'INVALID_TRANSACTION_ID',
  // FULL is not mapped to TOO_MANY_REQUESTS, because consumers would retry within 20 ms, long before
  // a full queue recovers.
  BUSY: 'TOO_MANY_REQUESTS',
  SETTEE_ACCESS_DENIED: 'FORBIDDEN',
}

/** The minimum interval between two log lines for the same status code. */
const logIntervalMs = 60_000
const maxMessageLength = 500

export function refusal(name: CodeName, message: string): Error {
  return mqError('SETTEE_MQ_REFUSED', message, { details: { status: name } })
}

export function unsupported(feature: string): Error {
  return refusal('UNSUPPORTED', `${feature} are not supported by Settee's queue`)
}

/** The overall status of a call with several entries. */
export function summarize(entries: readonly { readonly status: Status }[]): Status {
  const first = entries[0]?.status ?? { code: codes.BAD_REQUEST, message: 'the request is empty' }
  if (entries.every(({ status }) => status.code === first.code)) return first
  return { code: codes.MULTIPLE_RESULTS, message: 'each entry has its own status' }
}

/** Returns the status for an error. `source` names the client or operation in the log. */
export type ErrorToStatus = (error: unknown, source: string) => Status

/**
 * Creates the function that maps errors to statuses. That function logs refusals, because a push
 * consumer reports them only to a file in its home directory.
 */
export function createErrorToStatus(log: Logger, clock: Clock): ErrorToStatus {
  const nextLogMs = new Map<number, number>()
  return (error, source) => {
    const status = statusOf(error)
    const nowMs = clock.monotonic()
    if (nowMs < (nextLogMs.get(status.code) ?? nowMs)) return status
    nextLogMs.set(status.code, nowMs + logIntervalMs)
    if (isSetteeError(error))
      log.warn(`responded to ${source} with ${nameOfCode(status.code)}: ${status.message}`)
    else log.error(error)
    return status
  }
}

function statusOf(error: unknown): Status {
  if (!isSetteeError(error))
    return { code: codes.INTERNAL_ERROR, message: 'internal error in the queue' }
  const { status, field } = error.details as { status?: CodeName; field?: string }
  const kind = error.code.replace('SETTEE_MQ_', '')
  const name =
    status ??
    codeNamesByError[`${kind} ${field}`] ??
    codeNamesByError[kind] ??
    'INTERNAL_SERVER_ERROR'
  return { code: codes[name], message: error.message.slice(0, maxMessageLength) }
}
