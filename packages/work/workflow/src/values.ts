/** Converts inputs, results, errors and signals to the texts that a history stores, and back. */
import { readValue, writeJson, writeValue } from '@settee/bolt/internal'
import { causesOf, isSetteeError, messageOf, SetteeError } from '@settee/kit/internal'
import { decodeReply, maxRecordBytes } from '@settee/scheduler/internal/histories'
import type { StoredSignal } from '@settee/scheduler/internal/durable'
import type { Signal } from './core/entries.ts'
import { decodeExternalValue, isExternalText } from './external/texts.ts'
import { workflowError } from './errors.ts'
import { isExternalJob } from './external/format.ts'

/** 4 MiB, and room for an object around them. */
const maxValueBytes = 4 * 2 ** 20 + 2 ** 16
const maxTextBytes = maxRecordBytes - 2 ** 19
/** Precedes deflated text in Base64. No output of `writeValue` starts with it. */
const deflatedPrefix = 'z'
const maxMessageLength = 2000
const maxDetailsLength = 8000

/**
 * Like `writeValue`, with a limit of 4 MiB on the data, however much its escapes add.
 * @param subject names the value in the error.
 * @throws SETTEE_WORKFLOW_TOO_LARGE, SETTEE_BOLT_UNENCODABLE_VALUE.
 */
export function encodeValue(
  value: unknown,
  subject: string,
  write: typeof writeValue = writeValue,
): string | undefined {
  const text = write(value)
  if (text === undefined || 3 * text.length <= maxValueBytes) return text
  const textBytes = Buffer.byteLength(text)
  if (textBytes <= maxValueBytes) return text
  if (sizeOf(readValue(text)) <= maxValueBytes) {
    if (textBytes <= maxTextBytes) return text
    const deflated = process.getBuiltinModule('node:zlib').deflateRawSync(text).toString('base64')
    if (deflated.length <= maxTextBytes) return deflatedPrefix + deflated
  }
  throw workflowError(
    'SETTEE_WORKFLOW_TOO_LARGE',
    `${subject} exceeds the limit of 4 MiB; store the data elsewhere and pass a reference`,
    { status: 413 },
  )
}

/** Reads the output of {@link encodeValue} or of `writeValue`, or a text of an external workflow. */
export function decodeValue(text: string | undefined): unknown {
  if (text === undefined) return undefined
  if (isExternalText(text)) return decodeExternalValue(text)
  if (!text.startsWith(deflatedPrefix)) return readValue(text)
  const deflated = Buffer.from(text.slice(deflatedPrefix.length), 'base64')
  const { inflateRawSync } = process.getBuiltinModule('node:zlib')
  return readValue(inflateRawSync(deflated, { maxOutputLength: 2 ** 27 }).toString())
}

/** The size of the data in bytes: that of its JSON, without escapes and Base64. */
function sizeOf(value: unknown): number {
  if (typeof value === 'string') return Buffer.byteLength(value) + 2
  if (typeof value !== 'object' || value === null) return String(value).length
  if (value instanceof Uint8Array) return value.length
  if (value instanceof Date) return 26
  let size = 1
  const isList = Symbol.iterator in value
  for (const item of isList ? (value as Iterable<unknown>) : Object.entries(value).flat())
    size += sizeOf(item) + 1
  return size
}

/** The payload of a workflow's firing. */
export function encodeInput(input: unknown): string {
  return encodeValue(input === undefined ? [] : [input], 'the input of a workflow')!
}

/** The payload with which a client or a parent starts `workflow`. */
export function encodeStart(
  { externalName }: { readonly name: string; readonly externalName?: string },
  input: unknown,
): string {
  if (input instanceof EncodedText) return input.text
  return encodeInput(
    externalName === undefined ? input : { name: externalName, input: toPlainJson(input) },
  )
}

/** @param job of the workflow that gets the signal. */
export function encodeEvent(
  job: string,
  signal: Readonly<Record<string, unknown>>,
  subject = 'the data of an event',
): string {
  const { value } = signal
  if (value instanceof EncodedText) return value.text
  const plain = isExternalJob(job) ? { ...signal, value: toPlainJson(value) } : signal
  return encodeValue(plain, subject)!
}

/** An input or event that is in its stored form already. */
export class EncodedText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** @throws SETTEE_BOLT_UNENCODABLE_VALUE for a value that JSON would change. */
function toPlainJson(value: unknown): unknown {
  const json = writeJson(value)
  return json === undefined ? undefined : JSON.parse(json)
}

/** An unreadable signal has no content. It cannot be removed, so it must not block later ones. */
export function readSignal({ at, text }: StoredSignal): Signal {
  const { length } = text
  const reply = decodeReply(text)
  if (reply !== undefined) return { at, length, reply }
  try {
    const { reply: _, ...signal } = decodeValue(text) as Signal
    return { ...signal, at, length }
  } catch {
    return { at, length }
  }
}

interface StoredError {
  readonly name: string
  readonly message: string
  readonly code?: string | number
  /** Set only for a SetteeError. */
  readonly retryable?: boolean
  readonly status?: number
  readonly details?: string | undefined
}

/** Keeps the name, message, code, status and details of an error and of its causes. Never throws. */
export function encodeError(error: unknown): string {
  const causes = causesOf(error)
  return JSON.stringify((causes.length > 0 ? causes.slice(0, 5) : [error]).map(storeError))
}

function storeError(error: unknown): StoredError {
  const stored = { name: 'Error', message: messageOf(error).slice(0, maxMessageLength) }
  try {
    const { name, code, status, details } = error as Record<string, unknown>
    Object.assign(
      stored,
      typeof name === 'string' && { name: name.slice(0, 100) },
      (typeof code === 'number' || (typeof code === 'string' && code.length <= 200)) && { code },
      typeof status === 'number' && { status },
      isSetteeError(error) && { retryable: error.retryable },
    )
    const text = writeValue(details)
    return (text?.length ?? 0) > maxDetailsLength ? stored : { ...stored, details: text }
  } catch {
    return stored
  }
}

export function decodeError(text: string): Error {
  return (JSON.parse(text) as StoredError[]).reduceRight<Error | undefined>(
    restoreError,
    undefined,
  )!
}

function restoreError(cause: Error | undefined, stored: StoredError): Error {
  const { name, message, code, retryable, status } = stored
  const details = decodeValue(stored.details) as Record<string, unknown> | undefined
  if (retryable !== undefined)
    return new SetteeError(String(code), retryable, message, {
      cause,
      status,
      details: details ?? {},
    })
  return Object.assign(
    new Error(message, cause && { cause }),
    name !== 'Error' && { name },
    code !== undefined && { code },
    status !== undefined && { status },
    details !== undefined && { details },
  )
}
