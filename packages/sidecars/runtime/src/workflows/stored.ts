/** Converts Dapr's values to the texts of Settee's workflows, and back. All fields here are stored. */
import { parseJobName } from '@settee/scheduler/internal/durable'
import { decodeReply, type Reply } from '@settee/scheduler/internal/histories'
import type { StoredSignal } from '@settee/scheduler/internal/durable'
import {
  externalPrefix,
  decodeValue,
  isExternalText,
  jobNameOf,
} from '@settee/workflow/internal/external'
import { readExternalText, writeExternalText } from '@settee/workflow/internal/external'
import type { Signal, Summary } from '@settee/workflow/internal/external'
import { failure, type Failure, type Timer } from './messages.ts'

/** The first line of a payload. @format */
export interface StartHead {
  readonly name: string
  /** Tells apart the starts of one id. */
  readonly nonce?: string
  readonly startAt?: number | undefined
  readonly version?: string | undefined
  /** The history that the caller has propagated, as Dapr's message in base64. */
  readonly propagated?: string | undefined
  readonly isContinued?: true
  /** `tag` identifies the parent's operation. */
  readonly parent?: ParentLink | undefined
  /** The firing runs only the activity `name`, for a workflow of another application. */
  readonly activity?: { readonly executionId: string }
}

interface ParentLink {
  readonly appId: string
  readonly id: string
  readonly name: string
  readonly taskId: number
  readonly tag: string
}

export interface Start extends StartHead {
  readonly input: string | undefined
}

/** The `action` of a `begin` entry. @format */
export interface StoredAction {
  readonly id: number
  readonly name?: string
  readonly executionId?: string
  readonly timer?: Timer
  readonly version?: string | undefined
  /** The first attempt of a child that the SDK retries. */
  readonly retryOf?: { readonly id: string } | undefined
  /** Dapr's scope of the history that an activity gets. */
  readonly propagation?: number | undefined
}

/** @format */
export interface DaprSummary extends Summary {
  readonly dapr?: {
    readonly updatedAt: number
    /** The time of the first turn. */
    readonly startedAt: number | undefined
    readonly state: 'SUSPENDED' | 'STALLED' | undefined
    /** The custom status is only in the history. */
    readonly hasLongStatus: true | undefined
  }
}

/** What a cancellation has in addition, if it is Dapr's termination. @format */
interface Termination {
  readonly keepsChildren?: boolean
  /** Only the child of this operation obeys, because another workflow may have taken its id. */
  readonly parentTag?: string
}

export interface DaprSignal extends Pick<Signal, 'at' | 'event' | 'order' | 'key'>, Termination {
  readonly reply?: Reply
  readonly value?: string | undefined
  /** The reason of a cancellation that does not come from Dapr's API. */
  readonly reason?: string
}

/** An element of the list that `decodeError` reads. @format */
interface StoredFailure {
  readonly name: string
  readonly message: string
  readonly stack?: string | undefined
  readonly isNonRetriable?: boolean
  /** The output of a terminated workflow. */
  readonly output?: string | undefined
}

/** In bytes. It leaves room in a record for what surrounds a value. */
export const maxValueBytes = 6 * 2 ** 20
export const maxOutputLength = 2 ** 19
const maxFailureTextLength = 2 ** 15
const maxCauseCount = 5

export function jobOfApp(appId: string): string {
  return jobNameOf({ name: externalPrefix + appId, version: '1' })
}

export function appOfJob(job: string): string {
  return parseJobName(job).name.replace(externalPrefix, '')
}

export function isTooLarge(value = ''): boolean {
  return 3 * value.length > maxValueBytes && Buffer.byteLength(value) > maxValueBytes
}

export function writeStart(head: StartHead, input: string | undefined): string {
  return writeExternalText('start', head, input)
}

/** TypeScript and operators start a workflow with the input `{ name, input }`. */
export function readStart(payload: string): Start {
  if (isExternalText(payload)) {
    const { head, value } = readExternalText<StartHead>(payload)
    return { name: '', ...head, input: value }
  }
  const [start] = (payload === '' ? [] : decodeValue(payload)) as (Record<string, unknown> | null)[]
  const { name, input } = start ?? {}
  return { name: typeof name === 'string' ? name : '', input: toJson(input) }
}

export function writeValueText(value: string | undefined): string | undefined {
  return value === undefined ? undefined : writeExternalText('value', undefined, value)
}

export function readValueText(text: string | undefined): string | undefined {
  return text === undefined ? undefined : readExternalText(text).value
}

export function writeSignal(
  head: Omit<DaprSignal, 'at' | 'value'>,
  value: string | undefined,
): string {
  return writeExternalText('signal', head, value)
}

/** An unreadable signal has no content, so that it does not block later ones. */
export function readDaprSignal({ at, text }: StoredSignal): DaprSignal {
  const reply = decodeReply(text)
  if (reply !== undefined) return { at, reply }
  try {
    if (isExternalText(text)) {
      const { head, value } = readExternalText<Omit<DaprSignal, 'reply'>>(text)
      return { ...head, at, value }
    }
    const { value, reply: _reply, ...head } = decodeValue(text) as Signal
    return {
      ...head,
      at,
      value: toJson(value),
      ...(typeof value === 'string' && { reason: value }),
    }
  } catch {
    return { at }
  }
}

function toJson(value: unknown): string | undefined {
  const { rawJSON } = JSON as unknown as { rawJSON: (text: string) => unknown }
  return JSON.stringify(value, (_key, one: unknown) =>
    typeof one === 'bigint' ? rawJSON(String(one)) : one,
  )
}

export function failureOf(type: string, message: string): Failure {
  return { ...failure.blank, type, message, isNonRetriable: true }
}

export function writeFailure(first: Failure): string {
  const list: StoredFailure[] = []
  for (let one: Failure | undefined = first; one !== undefined && list.length < maxCauseCount;) {
    const [name = '', message = '', stack] = [one.type, one.message, one.stack].map((text) =>
      text?.slice(0, maxFailureTextLength),
    )
    list.push({ name, message, stack, isNonRetriable: one.isNonRetriable })
    one = one.inner && readCause(one.inner)
  }
  return JSON.stringify(list)
}

function readCause(bytes: Uint8Array): Failure {
  try {
    return failure.decode(Buffer.from(bytes))
  } catch {
    return failureOf('Error', 'the cause of the failure is malformed')
  }
}

export function readFailure(text: string): Failure {
  return (JSON.parse(text) as StoredFailure[]).reduceRight<Failure | undefined>(
    (cause, { name: type, message, stack, isNonRetriable = false }) => ({
      type,
      message,
      stack,
      isNonRetriable,
      inner: cause && failure.encode(cause),
    }),
    undefined,
  )!
}

/** The error of a terminated workflow. */
export function writeTermination(reason: string, output: string | undefined): string {
  const stored = { name: 'Terminated', message: reason, output: output?.slice(0, maxOutputLength) }
  return JSON.stringify([stored satisfies StoredFailure])
}

export function readTerminationOutput(text: string): string | undefined {
  return (JSON.parse(text) as StoredFailure[])[0]!.output
}
