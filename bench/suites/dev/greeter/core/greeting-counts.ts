/** The state of greeter: a deterministic state machine whose command is the name of a user. */
import type { ByteReader, ByteWriter } from '@settee/wire/internal'

/** Beyond this number of users, the count of the first one is dropped. */
const maxUsers = 10_000

/** The version of the snapshot format. */
const formatVersion = 1

interface Snapshot {
  readonly version: number
  readonly counts: readonly (readonly [name: string, count: number])[]
}

export class GreetingCounts {
  #counts = new Map<string, number>()

  /** The number of greetings, by user name. */
  get counts(): ReadonlyMap<string, number> {
    return this.#counts
  }

  encode(name: string, writer: ByteWriter): void {
    writer.utf8(name)
  }

  decode(reader: ByteReader): string {
    return reader.utf8(reader.remaining)
  }

  /** @returns the new count of the user. */
  apply(name: string): number {
    const count = (this.#counts.get(name) ?? 0) + 1
    this.#counts.set(name, count)
    if (this.#counts.size > maxUsers) this.#counts.delete(this.#counts.keys().next().value!)
    return count
  }

  snapshot(): Uint8Array {
    const snapshot: Snapshot = { version: formatVersion, counts: [...this.#counts] }
    return new TextEncoder().encode(JSON.stringify(snapshot))
  }

  restore(bytes: Uint8Array): void {
    const snapshot = JSON.parse(new TextDecoder().decode(bytes)) as Snapshot
    if (snapshot.version !== formatVersion) {
      throw new Error(`the snapshot has format ${snapshot.version}; run a newer version of Settee`)
    }
    this.#counts = new Map(snapshot.counts)
  }
}
