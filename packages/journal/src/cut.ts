/** All streams of a journal at one instant, in a form that every kind of journal gives and takes. */
import { ByteReader, ByteWriter } from '@settee/wire'

/** Records are packed, for there may be millions. */
const packBytes = 2 ** 20

/** What a restart would hand to the owner of a stream. */
export class StreamCut {
  /** The last record that the snapshot holds; 0 when there is none. */
  index = 0
  snapshot: Uint8Array = new Uint8Array(0)
  readonly #packs: ByteWriter[] = []

  onSnapshot(index: number, bytes: Uint8Array): void {
    this.index = index
    this.snapshot = bytes
  }

  /** Copies the next record. */
  add(record: Uint8Array): void {
    if ((this.#packs.at(-1)?.length ?? Infinity) + record.length > packBytes) {
      this.#packs.push(new ByteWriter())
    }
    this.#packs.at(-1)!.u32(record.length)
    this.#packs.at(-1)!.raw(record)
  }

  /** The records, about 1 MiB or one at a time; see {@link unpack}. */
  get packs(): readonly Uint8Array[] {
    return this.#packs.map((pack) => pack.bytes())
  }
}

/** The records of a pack. */
export function* unpack(pack: Uint8Array): Generator<Uint8Array> {
  for (const reader = new ByteReader(pack); reader.remaining > 0;) yield reader.raw(reader.u32())
}

/** By the names of the streams. */
export class JournalCut extends Map<string, StreamCut> {
  /** Adds it unless it is there. */
  of(stream: string): StreamCut {
    if (!this.has(stream)) this.set(stream, new StreamCut())
    return this.get(stream)!
  }
}
