/**
 * A model of the journal's database. It keeps every batch, because the cluster stops if one is lost.
 * But a failover loses the changes of blocks since the last batch, which no node can notice.
 */
import { journalError } from '@settee/journal/internal'
import { tableError } from '@settee/journal/internal/tables'
import type { SeededWorld } from '@settee/sim/seeded-world'
import type { BlockStore } from '../../src/database/blocks.ts'

export const faults = [
  'takeovers',
  'failovers',
  'failed statements',
  'lost answers',
  'slow statements',
  'late commits',
  'refused batches',
] as const
export type World = SeededWorld<(typeof faults)[number]>

interface Row {
  readonly file: number
  readonly number: number
  readonly version: number
  readonly bytes: Uint8Array
}

export class Database {
  epoch = 0
  rows = new Map<string, Row>()
  readonly #world: World
  #replicatedRows = new Map<string, Row>()

  constructor(world: World) {
    this.#world = world
  }

  /** Calls `onCommit` at the instant at which the batch is stored. */
  async commitBatch(epoch: number, onCommit?: () => void): Promise<void> {
    if (this.#world.strikes('refused batches', 0.05))
      throw journalError('SETTEE_JOURNAL_BUSY', 'the journal is busy')
    await this.#pause()
    this.#checkFence(epoch)
    this.#replicatedRows = new Map(this.rows)
    onCommit?.()
  }

  connect(epoch: number): BlockStore {
    const rowsOf = (file: number) => [...this.rows.values()].filter((row) => row.file === file)
    return {
      read: (file, first, last, isFenced) =>
        this.#run(isFenced ? epoch : undefined, () => {
          const rows = rowsOf(file).filter(({ number }) => number >= first && number <= last)
          return new Map(rows.map(({ number, bytes }) => [number, bytes]))
        }),
      write: (file, version, blocks) =>
        this.#change(epoch, () => {
          for (const [number, bytes] of blocks) {
            const key = `${file} ${number}`
            if ((this.rows.get(key)?.version ?? 0) <= version)
              this.rows.set(key, { file, number, version, bytes: Buffer.from(bytes) })
          }
        }),
      listBlocks: (file, version, first) =>
        this.#run(epoch, () =>
          rowsOf(file)
            .filter((row) => row.number >= first && row.version >= version)
            .map(({ number }) => number),
        ),
      listFiles: () =>
        this.#run(undefined, () => Array.from(this.rows.values(), (row) => row.file)),
      remove: (file) =>
        this.#change(epoch, () => {
          for (const { number } of rowsOf(file)) this.rows.delete(`${file} ${number}`)
        }),
    }
  }

  /** The fence takes no lock, so another leader may come between it and the commit. */
  async #change(epoch: number, commit: () => void): Promise<void> {
    await this.#run(epoch, () => {})
    if (this.#world.strikes('late commits', 0.05)) await this.#world.pause(1000)
    await this.#run(undefined, commit)
  }

  async #run<Result>(epoch: number | undefined, statement: () => Result): Promise<Result> {
    await this.#pause()
    if (this.#world.strikes('failed statements', 0.05)) throw connectionLost()
    if (epoch !== undefined) this.#checkFence(epoch)
    const result = statement()
    await this.#pause()
    if (this.#world.strikes('lost answers', 0.05)) throw connectionLost()
    return result
  }

  async #pause(): Promise<void> {
    await this.#world.pause(this.#world.strikes('slow statements', 0.03) ? 600 : 4)
    if (this.#world.strikes('failovers', 0.05)) this.rows = new Map(this.#replicatedRows)
  }

  #checkFence(epoch: number): void {
    if (epoch !== this.epoch) throw notLeader()
  }
}

function connectionLost(): Error {
  return tableError('SETTEE_JOURNAL_TABLE_AWAY', 'the connection was lost')
}

export function notLeader(): Error {
  return journalError('SETTEE_JOURNAL_NOT_LEADER', 'another node leads')
}
