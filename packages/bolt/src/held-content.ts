/**
 * Content that waits until the peer reads. What a caller does with a value after its call must not
 * change what was called, so content that can change is encoded when it begins to wait.
 */
import { ByteWriter } from '@settee/wire'
import type { ContentCodec } from './content-codec.ts'

export class HeldContent {
  /** As the codec of the message has written it. */
  readonly bytes: Buffer

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }
}

/** Used again unless it has grown: an arena costs more than encoding a short value. */
let spare: ByteWriter | undefined
const spareBytes = 4096

/**
 * What stands for `value` until it is sent: itself when it cannot change, so that a long text that
 * is sent often waits once. Throws what the codec throws.
 */
export function holdContent(codec: ContentCodec, value: unknown, maxBytes: number): unknown {
  if (typeof value !== 'object' || value === null || value instanceof HeldContent) return value
  const writer = spare ?? new ByteWriter(spareBytes)
  // A `toJSON` may make a call itself.
  spare = undefined
  writer.reset()
  codec.encode(writer, value, maxBytes)
  if (writer.length <= spareBytes) spare = writer
  // A copy of the right size: the writer's arena is larger.
  return new HeldContent(Buffer.from(writer.bytes()))
}
