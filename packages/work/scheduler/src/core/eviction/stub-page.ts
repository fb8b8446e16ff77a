/**
 * Up to 256 stubs of one job, packed into one buffer by rising id. Snapshots store these bytes.
 *
 *     | id (8) | due time (8) | write (8) | checksum (4) | hash of the call name (3 × 4) |
 */

/** With the ids of its firing and its job, `write` is the key of a row. */
export interface RowRef {
  readonly write: number
  readonly checksum: number
}

/** With 96 bits and ten million stubs, one in 10^21 new ids is mistaken for a known one. */
export type NameHash = readonly [number, number, number]

/** What remains in memory of an evicted firing. The row is its head; see row-format.ts. */
export interface StubOf<Job> extends RowRef {
  readonly job: Job
  readonly id: number
  readonly dueAt: number
}

export const stubBytes = 40
export const maxPageLength = 256
const [dueOffset, writeOffset, checksumOffset, hashOffset] = [8, 16, 24, 28]
/** A buffer grows and shrinks by at most this many stubs. */
const maxSpareCount = 16

export class StubPage<Job> {
  readonly job: Job
  /** The page's number in the name index, or 0. */
  number = 0
  length: number
  /** No stub that the leader has yet to take is due before this time. It is not stored. */
  dueAt = Infinity
  #view: DataView

  /** Copies `bytes`. */
  constructor(job: Job, bytes: Uint8Array = new Uint8Array(0)) {
    this.job = job
    this.length = bytes.length / stubBytes
    this.#view = new DataView(new Uint8Array(bytes).buffer)
  }

  get bytes(): Uint8Array {
    return new Uint8Array(this.#view.buffer, 0, this.length * stubBytes)
  }

  idAt(index: number): number {
    return this.#view.getFloat64(index * stubBytes, true)
  }

  dueAtOf(index: number): number {
    return this.#view.getFloat64(index * stubBytes + dueOffset, true)
  }

  hashWordAt(index: number, word: number): number {
    return this.#view.getInt32(index * stubBytes + hashOffset + 4 * word, true)
  }

  stubAt(index: number): StubOf<Job> {
    return {
      job: this.job,
      id: this.idAt(index),
      dueAt: this.dueAtOf(index),
      write: this.#view.getFloat64(index * stubBytes + writeOffset, true),
      checksum: this.#view.getUint32(index * stubBytes + checksumOffset, true),
    }
  }

  /** Returns the index of the first stub whose id is at least `id`, or the length. */
  seek(id: number): number {
    let [low, high] = [0, this.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.idAt(middle) < id) low = middle + 1
      else high = middle
    }
    return low
  }

  findByHash([first, second, third]: NameHash): StubOf<Job> | undefined {
    for (let i = 0; i < this.length; i++) {
      if (this.hashWordAt(i, 0) !== first) continue
      if (this.hashWordAt(i, 1) === second && this.hashWordAt(i, 2) === third) return this.stubAt(i)
    }
    return undefined
  }

  insert({ id, dueAt, write, checksum }: StubOf<Job>, hash: NameHash): void {
    const at = this.seek(id) * stubBytes
    if (this.#capacity === this.length)
      this.#resize(this.length + Math.min(this.length || 1, maxSpareCount))
    const view = this.#view
    new Uint8Array(view.buffer).copyWithin(at + stubBytes, at, this.length++ * stubBytes)
    view.setFloat64(at, id, true)
    view.setFloat64(at + dueOffset, dueAt, true)
    view.setFloat64(at + writeOffset, write, true)
    view.setUint32(at + checksumOffset, checksum, true)
    for (let word = 0; word < 3; word++)
      view.setInt32(at + hashOffset + 4 * word, hash[word]!, true)
  }

  removeAt(index: number): void {
    this.bytes.copyWithin(index * stubBytes, (index + 1) * stubBytes)
    if (this.#capacity - --this.length > 2 * maxSpareCount) this.#resize(this.length)
  }

  /** Moves the stubs from `index` on to the end of `target`. */
  moveTail(index: number, target: StubPage<Job>): void {
    const tail = this.bytes.subarray(index * stubBytes)
    const at = target.length * stubBytes
    target.#resize(target.length + this.length - index)
    target.length += this.length - index
    target.bytes.set(tail, at)
    this.length = index
    this.#resize(index)
  }

  get #capacity(): number {
    return this.#view.byteLength / stubBytes
  }

  #resize(capacity: number): void {
    const bytes = new Uint8Array(capacity * stubBytes)
    bytes.set(this.bytes)
    this.#view = new DataView(bytes.buffer)
  }
}
