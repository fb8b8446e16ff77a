/** Maps Settee's errors to response codes, from which clients decide whether to retry. */
import { isSetteeError } from '@settee/kit/internal'
import { mqError } from '@settee/mq/internal/protocol'
import type { ResponseName } from '../protocol/codes.ts'

/** A producer does not repeat a send after MESSAGE_ILLEGAL. */
const namesByError: Readonly<Record<string, ResponseName>> = {
  SETTEE_MQ_BAD_OPTION: 'MESSAGE_ILLEGAL',
  SETTEE_MQ_BAD_BODY: 'MESSAGE_ILLEGAL',
  SETTEE_MQ_TOO_LARGE: 'MESSAGE_ILLEGAL',
  SETTEE_MQ_BAD_FILTER: 'SUBSCRIPTION_PARSE_FAILED',
  SETTEE_MQ_BUSY: 'SYSTEM_BUSY',
  SETTEE_MQ_FULL: 'SERVICE_NOT_AVAILABLE',
  SETTEE_MQ_CLOSED: 'SERVICE_NOT_AVAILABLE',
  SETTEE_MQ_UNCONFIRMED: 'SERVICE_NOT_AVAILABLE',
  SETTEE_ACCESS_DENIED: 'NO_PERMISSION',
}

const maxRemarkLength = 500

/** An error that a handler throws to respond with this code. It is logged and counted. */
export function refusal(name: ResponseName, message: string): Error {
  return mqError('SETTEE_MQ_REFUSED', message, { details: { response: name } })
}

export function describeError(error: unknown): { name: ResponseName; remark: string } {
  if (!isSetteeError(error)) return { name: 'SYSTEM_ERROR', remark: 'internal error in the queue' }
  const { response } = error.details as { response?: ResponseName }
  return {
    name: response ?? namesByError[error.code] ?? 'SYSTEM_ERROR',
    remark: error.message.slice(0, maxRemarkLength),
  }
}
