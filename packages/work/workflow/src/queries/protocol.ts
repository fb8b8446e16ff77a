/** What the client, the control plane and a worker exchange for a query. None of it is stored. */
import type { SetteeError } from '@settee/kit/internal'
import { readRecord, writeRecord } from '../core/entries.ts'
import { workflowError } from '../errors.ts'
import type { StoredHistory } from '../runner/index.ts'
import { encodeError } from '../values.ts'

const maxQueryValueBytes = 2 ** 16

/** @format */
export interface Question {
  /** Without a name, the answer is the list of the workflow's queries. */
  readonly name?: string | undefined
  /** For `decodeValue`. */
  readonly value?: string | undefined
  readonly trace: string
  /** An operator has typed the value. */
  readonly isJson?: boolean
}

/** @format */
export interface QueryReply {
  /** After `unfit`, a worker with other code may still answer. `threw` is the handler's own error. */
  readonly outcome: 'answered' | 'threw' | 'refused' | 'unfit'
  /** The answer, for `decodeValue`, or else the error, for `decodeError`. */
  readonly value?: string | undefined
}

/** The keys are sent as `details.cause`. @format */
const refusals = {
  noWorker: ['SETTEE_WORKFLOW_UNAVAILABLE', 503],
  mismatch: ['SETTEE_WORKFLOW_UNAVAILABLE', 503],
  notStarted: ['SETTEE_WORKFLOW_UNAVAILABLE', 503],
  timeout: ['SETTEE_WORKFLOW_UNAVAILABLE', 503],
  tooMany: ['SETTEE_WORKFLOW_UNAVAILABLE', 429],
  unknownQuery: ['SETTEE_WORKFLOW_BAD_OPTION', 400],
  invalid: ['SETTEE_WORKFLOW_BAD_OPTION', 400],
  unknownId: ['SETTEE_WORKFLOW_NOT_FOUND', 404],
  notKept: ['SETTEE_WORKFLOW_NOT_FOUND', 404],
  tooLarge: ['SETTEE_WORKFLOW_TOO_LARGE', 413],
} as const

export function refuseQuery(cause: keyof typeof refusals, message: string): SetteeError {
  const [code, status] = refusals[cause]
  return workflowError(code, message, { status, details: { cause } })
}

export function checkValueSize({ name, value = '' }: Question): void {
  if (Buffer.byteLength(value) > maxQueryValueBytes)
    throw refuseQuery('tooLarge', `the value of query "${name}" exceeds the limit of 64 KiB`)
}

export function replyWithError(outcome: QueryReply['outcome'], error: unknown): QueryReply {
  return { outcome, value: encodeError(error) }
}

export const encodeQueryReply: (reply: QueryReply) => string = writeRecord

export function decodeQueryReply(text: string): QueryReply {
  return readRecord('the reply to a query', text) as QueryReply
}

/** Returns the texts that the worker reads in pages. */
export function encodeInspection(question: Question, history: StoredHistory): string[] {
  const { payload, entries, signals, ...identity } = history
  const head = JSON.stringify({ question, identity, entryCount: entries.length })
  return [head, payload, ...entries, ...signals.map(({ at, text }) => `${at} ${text}`)]
}

export function decodeInspection(texts: readonly string[]): [Question, StoredHistory] {
  const { question, identity, entryCount } = JSON.parse(texts[0]!) as {
    question: Question
    identity: Omit<StoredHistory, 'payload' | 'entries' | 'signals'>
    entryCount: number
  }
  const entries = texts.slice(2, 2 + entryCount)
  const signals = texts.slice(2 + entryCount).map((text) => {
    const space = text.indexOf(' ')
    return { at: Number(text.slice(0, space)), text: text.slice(space + 1) }
  })
  return [question, { ...identity, payload: texts[1]!, entries, signals }]
}
