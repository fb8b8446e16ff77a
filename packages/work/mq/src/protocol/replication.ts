/**
 * The replication protocol: the leader's requests to the replica on another node. Big-endian.
 *
 *     0        4                8
 *     | length | length of JSON | JSON | the field `bytes` |
 *
 * A request contains `verb` and the leader's `epoch`. Responses arrive in request order, each after
 * its work is durable. A response with `refusal` is the last. Verbs and field names are part of the
 * protocol.
 */
import type { Label, DirectoryState } from '../core/in-sync-set.ts'

/** A protocol change that the previous release would misread needs a new channel name. */
export const replicationChannel = 'mq-copy-1'
/** Files are compared and sent in blocks of this size. */
export const defaultBlockBytes = 2 ** 20
/**
 * The maximum frame size. It exceeds the size of a segment, because a single write can be as large
 * as a segment.
 */
export const maxFrameBytes = 64 * 2 ** 20
/** The suffix of a file that is being received and is not yet part of the replica. */
export const stagedSuffix = '.staged'

interface FileRef {
  readonly name: string
}
interface FilePosition extends FileRef {
  readonly at: number
}
export interface Block extends FilePosition {
  readonly sizeBytes: number
}
interface WithBytes {
  readonly bytes: Uint8Array
}

/**
 * A set of changes that is applied atomically. `bytes` is the concatenated content of the patches.
 */
export interface Repair extends WithBytes {
  readonly patches: readonly Block[]
  readonly published: readonly string[]
  readonly removed: readonly string[]
  readonly label: Label
}

export interface Sums {
  /** The size of the whole file. */
  readonly sizeBytes: number
  readonly sums: readonly string[]
}

/** The request and response of each verb. `look` returns the current state of the directory. */
export interface Verbs {
  look: [object, DirectoryState]
  /** Returns the checksums of several blocks, starting at the given position. */
  sums: [FilePosition, Sums]
  /**
   * Empty `bytes` mean that the block is all zeros, here and in `stage`. With `isForRepair`,
   * unreadable disk pages are also returned as zeros.
   */
  read: [Block & { readonly isForRepair?: boolean }, WithBytes]
  stage: [Block & WithBytes & { readonly isNew: boolean }, void]
  /** Renames a staged file to its final name. */
  publish: [FileRef, void]
  write: [FilePosition & WithBytes, void]
  /** Replaces damaged bytes. */
  patch: [FilePosition & WithBytes, void]
  remove: [FileRef, void]
  repair: [Repair, void]
  label: [Label, void]
}

/** A replica's directory, on this or another node. */
export abstract class ReplicaStore {
  abstract call<Verb extends keyof Verbs>(
    verb: Verb,
    request: Verbs[Verb][0],
  ): Promise<Verbs[Verb][1]>

  readState(): Promise<DirectoryState> {
    return this.call('look', {})
  }

  /** Stores the identity of the replica. */
  writeLabel(label: Label): Promise<void> {
    return this.call('label', label)
  }
}

const headerBytes = 8

export function encodeFrame(message: object): Buffer {
  const { bytes = new Uint8Array(0), ...rest } = message as Partial<WithBytes>
  const json = Buffer.from(JSON.stringify(rest))
  const frame = Buffer.concat([Buffer.alloc(headerBytes), json, bytes])
  frame.writeUInt32BE(frame.length)
  frame.writeUInt32BE(json.length, 4)
  return frame
}

/** The `bytes` of the result are a view into `frame`. */
export function decodeFrame(frame: Buffer): unknown {
  const end = headerBytes + frame.readUInt32BE(4)
  const rest = JSON.parse(frame.toString('utf8', headerBytes, end)) as object
  return { ...rest, bytes: frame.subarray(end) }
}

export function frameLength(bytes: Buffer, offset: number, available: number): number {
  return available < 4 ? 0 : Math.max(bytes.readUInt32BE(offset), headerBytes)
}
