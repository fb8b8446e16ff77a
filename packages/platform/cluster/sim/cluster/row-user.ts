/**
 * What a leader does with waiting work, through the real tables and their fence: it writes a row and
 * then a record that refers to it, reads the row, releases it, and removes rows without a reference.
 */
import { Tables } from '@settee/journal/internal/tables'
import { isSetteeError, sleep, type Clock } from '@settee/kit'
import { SharedTables } from '../../src/server/engine/table-database.ts'
import type { SharedJournal } from '../../src/server/journal/shared-journal.ts'
import type { Process } from './process.ts'
import { referTo, release } from './row-commands.ts'
import { journalName } from './world.ts'

interface RowOwner {
  readonly id: string
  readonly clock: Clock
  readonly process: Process
  readonly journal: SharedJournal
  readonly isLeading: boolean
  /** The rows that the node's state refers to. */
  readonly rows: ReadonlySet<number>
  submit(command: number): Promise<void>
}

const maxPauseMs = 700
const keptRowCount = 2

export class RowUser {
  /** When the last round began in which every step succeeded. */
  succeededAtMs = -Infinity
  readonly #node: RowOwner
  readonly #tables: Tables

  constructor(node: RowOwner) {
    const place = { owner: node.process.owner, name: journalName }
    this.#node = node
    this.#tables = new Tables(new SharedTables(place, { readFence: () => node.journal.fence }))
  }

  async run(): Promise<void> {
    const node = this.#node
    const { world } = node.process.host
    for (;;) {
      await sleep(world.chance.between(0, maxPauseMs), node.clock)
      if (!node.isLeading) return
      if (world.nowMs < world.idleUntilMs) continue
      try {
        await this.#runRound()
      } catch (error) {
        if (!isSetteeError(error)) throw error
        world.count(`rounds with rows that end with ${error.code}`)
        // The node is stopping, and may still write the reference, so its row must stay.
        if (error.code === 'SETTEE_JOURNAL_CLOSED') return
      }
    }
  }

  async #runRound(): Promise<void> {
    const node = this.#node
    const { world, auditor } = node.process.host
    const startedMs = world.nowMs
    const [oldest] = node.rows
    if (oldest !== undefined) await this.#read(oldest)
    for (const row of await this.#list('query'))
      if (!node.rows.has(row)) await this.#write('DELETE', row)
    const row = auditor.rows.createRow()
    await this.#write('INSERT', row)
    await node.submit(referTo(row))
    if (oldest !== undefined && node.rows.size > keptRowCount) {
      await node.submit(release(oldest))
      await this.#write('DELETE', oldest)
    }
    world.count('rounds with rows')
    this.succeededAtMs = startedMs
  }

  /** As in `SqlRowStore`, only a read that proves the lead can show that a row is missing. */
  async #read(row: number): Promise<void> {
    const { id, process } = this.#node
    for (const method of ['query', 'queryAsLeader'] as const)
      if ((await this.#list(method)).includes(row)) return
    if (!process.selection.isMisled) process.host.auditor.rows.onMissing(row, id)
  }

  async #list(method: 'query' | 'queryAsLeader'): Promise<number[]> {
    const { rows } = await this.#tables[method]('read', 'SELECT rows', [])
    return rows.map(({ row }) => row as number)
  }

  async #write(text: 'INSERT' | 'DELETE', row: number): Promise<void> {
    await this.#tables.transaction((query) => query(text, [row]), { isFenced: true })
  }
}
