/**
 * Checks that each row with a reference in the journal is on the current primary.
 *
 * An asynchronous standby can lose a row before its reference is written. No batch is lost then, so
 * no node can notice it until the row is read. Such rows are counted.
 */
import type { Storage, StorageWrite } from './storage.ts'
import type { World } from './world.ts'

export class RowAuditor {
  readonly #world: World
  readonly #lostAsynchronously = new Set<number>()
  #rowCount = 0

  constructor(world: World) {
    this.#world = world
  }

  createRow(): number {
    return ++this.#rowCount
  }

  onLost({ name, row }: StorageWrite): void {
    if (name === 'putRow' && !this.#world.isSynchronous) this.#lostAsynchronously.add(row!)
  }

  check(referenced: ReadonlySet<number>, { rows }: Storage): void {
    for (const row of referenced) {
      if (rows.has(row) || this.#lostAsynchronously.has(row)) continue
      this.#world.check(false, 'a row with a reference exists', `row ${row}`)
    }
  }

  /** A leader has concluded that the row is gone. */
  onMissing(row: number, node: string): void {
    const isLost = this.#lostAsynchronously.has(row)
    this.#world.check(isLost, 'no row is falsely reported as missing', `${node}, row ${row}`)
    this.#world.count('rows lost by an asynchronous standby before their reference')
  }
}
