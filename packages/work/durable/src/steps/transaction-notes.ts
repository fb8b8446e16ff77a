/** The notes in which a step records its global transactions. Their fields must not change. */
import { describeError, refuseUnknownKind } from '@settee/kit/internal'
import { stepError } from '../errors.ts'
import type { TransactionOutcome } from './settle-transaction.ts'
import { decodeResult, encodeResult } from './stored-result.ts'

/** Durable before the commit is requested. */
export interface CommitNote {
  readonly is: 'commit'
  /** A hash of the transaction's identity within its step or compensation. */
  readonly id: string
  readonly name: string
  readonly xid: string
  readonly isUndo?: true
  readonly result?: string
  /** Set if `result` had instances of classes, which come back as plain data. */
  readonly isConverted?: true
  /** Why `result` is missing, and what kind of value it was. */
  readonly lost?: { readonly why: string; readonly type: string }
}

/** From here on, the attempt commits without notes, because there is no room for them. */
export interface OverflowNote {
  readonly is: 'overflow'
  /** Takes the place of an xid. */
  readonly xid: string
  readonly isUndo?: true
}

export type Note =
  | CommitNote
  | OverflowNote
  | { readonly is: 'outcome'; readonly xid: string; readonly outcome: TransactionOutcome }

const knownKinds: Record<Note['is'], true> = { commit: true, overflow: true, outcome: true }
/** Enough for a note without a result, and for its outcome. */
export const minRoomBytes = 2000

/** @throws SETTEE_FORMAT_NEWER, because ignoring a note could commit a transaction twice. */
export function readNote(note: unknown): Note {
  refuseUnknownKind('a note of this step', (note as Note | undefined)?.is, knownKinds)
  return note as Note
}

/** Never throws, because a transaction must be able to commit with any result. */
export function describeResult(
  result: unknown,
  maxBytes: number,
): Pick<CommitNote, 'result' | 'isConverted' | 'lost'> {
  let why: string
  try {
    const flags: { isConverted?: true } = {}
    const text = encodeResult(result, () => (flags.isConverted = true))
    const sizeBytes = Buffer.byteLength(JSON.stringify(text))
    if (sizeBytes <= maxBytes) return { result: text, ...flags }
    why = `it has ${sizeBytes} bytes, and there is room for ${maxBytes}`
  } catch (error) {
    why = describeError(error, 200)
  }
  return { lost: { why, type: Array.isArray(result) ? 'array' : typeof result } }
}

/**
 * Returns the recorded result. An object that could not be recorded is replaced with one that throws
 * when it is used, because most steps ignore such a result.
 */
export function restoreResult(
  { name, xid, result, lost }: CommitNote,
  onLost: () => void,
): unknown {
  if (lost === undefined) return decodeResult(result!)
  const fail = (): never => {
    onLost()
    throw stepError(
      'SETTEE_SAGA_RESULT_LOST',
      `an earlier attempt has committed the transaction "${name}" (${xid}), but its result could not be stored: ${lost.why}; return less data, or plain data`,
    )
  }
  if (lost.type !== 'object' && lost.type !== 'array') fail()
  return new Proxy(lost.type === 'array' ? [] : {}, {
    // `await` reads `then`.
    get: (_, property) => (property === 'then' ? undefined : fail()),
    set: fail,
    has: fail,
    ownKeys: fail,
    getPrototypeOf: fail,
    getOwnPropertyDescriptor: fail,
  })
}
