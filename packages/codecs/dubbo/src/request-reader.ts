/** Reads the body of a request; `request.ts` shows its layout. */
import type { HessianReader, JavaType } from '@settee/hessian/internal'
import { badBody, openBody, readAttachments, type Attachments } from './body.ts'
import { countParameters } from './descriptor.ts'
import { hessian2, type DubboFrame } from './frame.ts'
import { argumentName } from './request.ts'

/** What precedes the arguments. */
export interface RequestHead {
  /** Old releases of Dubbo send their own version here. */
  readonly protocolVersion: string
  readonly interfaceName: string
  /** `0.0.0` or empty for a service without a version. */
  readonly version: string
  readonly methodName: string
  readonly descriptor: string
  readonly parameterCount: number
}

/** A head, and the attachments that a recent request with this head had. */
interface KnownRequest {
  readonly head: RequestHead
  readonly headBytes: Uint8Array
  attachments: Readonly<Attachments> | undefined
  attachmentBytes: Uint8Array
  missCount: number
}

const maxKnownRequests = 16
/** Longer heads and attachments are decoded every time. */
const maxKnownBytes = 512
/** Attachments with a trace differ in every call, so not every miss is worth a copy. */
const missesPerSave = 64
const noBytes = new Uint8Array(0)

/**
 * Remembers the recent requests of one connection. The head of a method never changes and its
 * attachments often do not, and comparing their bytes is cheaper than decoding them.
 */
export class RequestCache {
  readonly #known: KnownRequest[] = []
  #addedCount = 0

  /** Only for this package. */
  find({ bytes, bodyStart, bodyEnd }: DubboFrame): KnownRequest | undefined {
    for (const known of this.#known) {
      const fits = bodyStart + known.headBytes.length <= bodyEnd
      if (fits && hasBytesAt(bytes, bodyStart, known.headBytes)) return known
    }
    return undefined
  }

  /** Only for this package. */
  add(known: KnownRequest): void {
    if (known.headBytes.length > maxKnownBytes) return
    this.#known[this.#addedCount++ % maxKnownRequests] = known
  }
}

/**
 * Reads the parts of a request in any order, as long as its frame is valid. The constructor and the
 * methods throw the errors of `dubbo` and Hessian.
 */
export class RequestReader {
  readonly head: RequestHead
  /** The position of the attachments in the frame's bytes, once they have been read. */
  attachmentsStart = 0
  readonly #frame: DubboFrame
  readonly #known: KnownRequest

  constructor(frame: DubboFrame, cache?: RequestCache) {
    let known = frame.serialization === hessian2 ? cache?.find(frame) : undefined
    if (known === undefined) {
      known = readHead(frame)
      cache?.add(known)
    }
    this.head = known.head
    this.#frame = frame
    this.#known = known
  }

  /** @param types one for each parameter of the descriptor. Default: the values are untyped. */
  readArguments(types?: readonly JavaType[]): unknown[] {
    const reader = this.#openArguments()
    const values: unknown[] = []
    for (let i = 0; i < this.head.parameterCount; i++) {
      values.push(reader.read(types?.[i], argumentName(i)))
    }
    return values
  }

  /** Reads the first argument as a name, such as that of the method in a generic call. */
  readFirstName(): string {
    return readName(this.#openArguments())
  }

  /** Returns a reader whose `offset` is that of the attachments. */
  skipArguments(): HessianReader {
    const reader = this.#openArguments()
    for (let i = 0; i < this.head.parameterCount; i++) reader.skip()
    return reader
  }

  /** Passes over the arguments without decoding them. The result is frozen. */
  readAttachments(): Readonly<Attachments> {
    const reader = this.skipArguments()
    const { bytes, bodyEnd } = this.#frame
    const known = this.#known
    const start = (this.attachmentsStart = reader.offset)
    const isSame =
      bodyEnd - start === known.attachmentBytes.length &&
      hasBytesAt(bytes, start, known.attachmentBytes)
    if (isSame && known.attachments !== undefined) return known.attachments
    const attachments = Object.freeze(readAttachments(reader))
    if (known.missCount++ % missesPerSave === 0 && bodyEnd - start <= maxKnownBytes) {
      known.attachments = attachments
      known.attachmentBytes = new Uint8Array(bytes.subarray(start, bodyEnd))
    }
    return attachments
  }

  #openArguments(): HessianReader {
    return openBody(this.#frame, this.#frame.bodyStart + this.#known.headBytes.length)
  }
}

function readHead(frame: DubboFrame): KnownRequest {
  const reader = openBody(frame)
  const names = {
    protocolVersion: readName(reader),
    interfaceName: readName(reader),
    version: readName(reader),
    methodName: readName(reader),
    descriptor: readName(reader),
  }
  return {
    head: { ...names, parameterCount: countParameters(names.descriptor) },
    headBytes: new Uint8Array(frame.bytes.subarray(frame.bodyStart, reader.offset)),
    attachments: undefined,
    attachmentBytes: noBytes,
    missCount: 0,
  }
}

function readName(reader: HessianReader): string {
  const text = reader.read() ?? ''
  if (typeof text === 'string') return text
  throw badBody('it does not begin with the names of a service and a method')
}

/** Compares from the end, where the methods of one service differ. */
function hasBytesAt(bytes: Buffer, start: number, expected: Uint8Array): boolean {
  for (let i = expected.length - 1; i >= 0; i--) if (bytes[start + i] !== expected[i]) return false
  return true
}
