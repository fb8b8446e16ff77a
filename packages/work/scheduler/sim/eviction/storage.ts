/** What outlives a leader: the journal with its snapshot, the table, and a node that only follows. */
import type { MemoryRows } from '@settee/journal/internal/tables'
import { ByteReader } from '@settee/wire/internal'
import { createMachine, type Machine } from '../../src/server/machine.ts'
import type { Checker, Facts } from './checker.ts'

export const rememberedCalls = 4

export interface Backup {
  readonly snapshot: Uint8Array | undefined
  readonly records: readonly Uint8Array[]
  readonly rows: MemoryRows
  readonly facts: Facts
}

export class Storage {
  rows: MemoryRows = new Map()
  /** It never reads a row. */
  follower!: Machine
  readonly #checker: Checker
  #snapshot: Uint8Array | undefined
  #records: Uint8Array[] = []

  constructor(checker: Checker) {
    this.#checker = checker
    this.#startFollower()
  }

  recover(machine: Machine): void {
    if (this.#snapshot !== undefined) machine.restore(this.#snapshot)
    for (const bytes of this.#records) machine.apply(decode(machine, bytes), 0)
  }

  append(bytes: Uint8Array): void {
    const record = decode(this.follower, bytes)
    this.#records.push(bytes)
    this.follower.apply({ ...record, commands: [] }, 0)
    for (const command of record.commands) {
      const [result] = this.follower.apply({ ...record, commands: [command] }, 0)
      this.#checker.onCommand(this.follower.state, command, result!)
    }
  }

  takeSnapshot(machine: Machine): void {
    this.#snapshot = new Uint8Array(machine.snapshot())
    this.#records = []
  }

  backUp(): Backup {
    const facts = structuredClone(this.#checker.facts)
    const rows = new Map(this.rows)
    return { snapshot: this.#snapshot, records: [...this.#records], rows, facts }
  }

  /** @param keepsRows whether the rows that were written since the backup stay in the table. */
  restore({ snapshot, records, rows, facts }: Backup, keepsRows: boolean): void {
    this.#snapshot = snapshot
    this.#records = [...records]
    this.rows = new Map([...(keepsRows ? this.rows : []), ...rows])
    this.#checker.facts = structuredClone(facts)
    this.#startFollower()
  }

  #startFollower(): void {
    this.follower = createMachine(rememberedCalls)
    this.recover(this.follower)
    this.follower.state.listeners.add({
      onDurableEnqueued: (firing) => this.#checker.onEnqueued(firing),
      onDurableEnded: (firing) => this.#checker.onEnded(firing),
    })
  }
}

function decode(machine: Machine, bytes: Uint8Array) {
  return machine.decode(new ByteReader(Buffer.from(bytes)))
}
