/** What outlives the leaders of one partition: its journal, its table, and a follower. */
import type { MemoryRows } from '@settee/journal/internal/tables'
import { ByteReader } from '@settee/wire/internal'
import type { Command } from '../../src/core/commands.ts'
import type { State } from '../../src/core/state.ts'
import { createMachine, type Machine } from '../../src/server/machine.ts'

/** More than a seed uses, so every id must stay a duplicate. */
export const rememberedCalls = 256

export interface JournalChecker {
  /** Called once for each partition, with the state of its follower. */
  watch(index: number, state: State): void
  /** Called for each durable command. It must call `apply` once. */
  follow(index: number, command: Command, apply: () => number): void
}

export class Storage {
  readonly rows: MemoryRows = new Map()
  readonly #index: number
  readonly #checker: JournalChecker
  readonly #follower = createMachine(rememberedCalls)
  #snapshot: Uint8Array | undefined
  #records: Uint8Array[] = []

  constructor(index: number, checker: JournalChecker) {
    this.#index = index
    this.#checker = checker
    checker.watch(index, this.state)
  }

  /** The effect of all durable records. */
  get state(): State {
    return this.#follower.state
  }

  recover(machine: Machine): void {
    if (this.#snapshot !== undefined) machine.restore(this.#snapshot)
    for (const bytes of this.#records) machine.apply(decode(machine, bytes), 0)
  }

  append(bytes: Uint8Array): void {
    const record = decode(this.#follower, bytes)
    this.#records.push(bytes)
    this.#follower.apply({ ...record, commands: [] }, 0)
    for (const command of record.commands) {
      const apply = () => this.#follower.apply({ ...record, commands: [command] }, 0)[0]!
      this.#checker.follow(this.#index, command, apply)
    }
  }

  takeSnapshot(): void {
    this.#snapshot = new Uint8Array(this.#follower.snapshot())
    this.#records = []
  }
}

function decode(machine: Machine, bytes: Uint8Array) {
  return machine.decode(new ByteReader(Buffer.from(bytes)))
}
