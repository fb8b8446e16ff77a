/** One request of a client over all its attempts, and the session that identifies a write. */
import { SetteeError } from '@settee/kit/internal'
import {
  beginFrame,
  endFrame,
  raftError,
  raftErrors,
  type RaftErrorCode,
} from '@settee/raft/internal'
import type { ByteWriter } from '@settee/wire/internal'
import { kvError, kvErrors, type KvErrorCode } from '../errors.ts'
import { Output, uint } from '../protocol/fields.ts'
import {
  callIdField,
  formatVersion,
  origins,
  requestField,
  type Reply,
} from '../protocol/messages.ts'

/** Where the request of a watch waits. The router fills it in for each attempt. */
export interface WatchSlot {
  progress:
    | {
        read(slot: WatchSlot): Answer<'events'> | undefined
        remove(slot: WatchSlot, endedId: number | undefined): void
      }
    | undefined
  /** The place of the request among those that were sent with `progress`. */
  serial: number
}

export interface CallSettings {
  readonly timeoutMs?: number | undefined
  /** How long the first attempt waits for its reply. Each further one waits twice as long. */
  readonly attemptMs?: number
  readonly signal?: AbortSignal
  /** `maxPendingCalls` does not apply, because other calls or clients wait for this one. */
  readonly isEssential?: boolean
  /** Makes one attempt, on this node. */
  readonly address?: string | undefined
  /** The call belongs to a watch: it is not pending, and waits while its connection is alive. */
  readonly watch?: WatchSlot
}

/** A reply, with the range's clock at the time when it was sent. */
export type Answer<Type extends Reply['type']> = Extract<Reply, { type: Type }> & {
  clockMs: number
}

export class Session {
  readonly id: number
  readonly nonce: number
  firstPending = 0
  #nextSerial = 0
  /** The calls after `firstPending` that have ended. */
  readonly #ended = new Set<number>()

  constructor(id: number, nonce: number) {
    this.id = id
    this.nonce = nonce
  }

  begin(): number {
    return this.#nextSerial++
  }

  end(serial: number): void {
    if (serial !== this.firstPending) return void this.#ended.add(serial)
    do this.firstPending++
    while (this.#ended.delete(this.firstPending))
  }
}

export interface Call {
  readonly id: number
  readonly range: number
  /** An encoded Command if `isWrite`, and otherwise a Request. */
  readonly body: Uint8Array
  readonly isWrite: boolean
  readonly address: string | undefined
  readonly watch: WatchSlot | undefined
  readonly deadlineMs: number
  readonly resolve: (answer: never) => void
  readonly reject: (error: unknown) => void
  session: Session | undefined
  serial: number
  /** The node of the current attempt; undefined between attempts. */
  target: string | undefined
  /** When the current attempt began to wait for a connection. */
  dialMs: number
  /** When the current attempt was sent; Infinity before that. */
  sentMs: number
  attemptMs: number
  /** Whether an earlier attempt may have reached the log. */
  mayTakeEffect: boolean
  failures: number
  /** Why the last attempt has failed. */
  problem: string
}

/** What is sent of a call. */
export type Frame = Pick<Call, 'id' | 'range' | 'body' | 'session' | 'serial'>

const head = new Output()
const writeRequest = { type: 'write' } as const

export function writeCall(writer: ByteWriter, call: Frame, limitBytes: number): void {
  head.length = 0
  uint.write(head, formatVersion)
  uint.write(head, call.id)
  uint.write(head, call.range)
  if (call.session !== undefined) {
    const { id: session, nonce, firstPending } = call.session
    requestField.write(head, writeRequest)
    uint.write(head, formatVersion)
    uint.write(head, origins.client)
    callIdField.write(head, { session, nonce, serial: call.serial, firstPending })
  }
  const sizeBytes = 4 + head.length + call.body.length
  if (sizeBytes > limitBytes) {
    const message = `the request has ${sizeBytes} bytes, and the node accepts ${limitBytes} (maxMessageBytes)`
    throw kvError('SETTEE_KV_TOO_LARGE', message)
  }
  const start = beginFrame(writer)
  head.moveTo(writer)
  writer.raw(call.body)
  endFrame(writer, start)
}

export function errorOf({ code, message }: { code: string; message: string }): SetteeError {
  if (Object.hasOwn(kvErrors, code)) return kvError(code as KvErrorCode, message)
  if (Object.hasOwn(raftErrors, code)) return raftError(code as RaftErrorCode, message)
  return new SetteeError(code, false, message)
}
