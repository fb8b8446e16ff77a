/** A deterministic {@link RowStore} in memory, with faults for simulations. */
import { journalError } from '../errors.ts'
import { tableError } from './errors.ts'
import { compareRowKeys, formatRowKey, type RowContent, type RowKey } from './row-store.ts'
import type { RowStore, StoredRow } from './row-store.ts'

/** By {@link formatRowKey}. A simulation may delete a row, damage it, or copy the map as a backup. */
export type MemoryRows = Map<string, { key: RowKey; content: Uint8Array | 'damaged' }>

type Operation = 'put' | 'get' | 'scan' | 'remove'

export interface MemoryRowStoreOptions {
  /** The durable content, which the stores of successive leaders share. Default: empty. */
  readonly rows?: MemoryRows
  /** Default: always. */
  readonly isLeading?: () => boolean
  /**
   * Awaited before and after each operation takes effect. It may delay the operation, reject, or
   * never settle, as after a crash.
   */
  readonly intercept?: (operation: Operation, when: 'before' | 'after') => Promise<void> | void
}

export class MemoryRowStore implements RowStore {
  readonly rows: MemoryRows
  readonly #options: MemoryRowStoreOptions

  constructor(options: MemoryRowStoreOptions = {}) {
    this.rows = options.rows ?? new Map()
    this.#options = options
  }

  put(rows: readonly StoredRow[]): Promise<void> {
    return this.#run('put', () => {
      this.#checkLeader()
      const names = new Set(rows.map(formatRowKey))
      if (names.size < rows.length || [...names].some((name) => this.rows.has(name)))
        throw tableError('SETTEE_JOURNAL_TABLE_AWAY', 'a row with this key exists')
      for (const { owner, part, writeId, bytes } of rows) {
        const key = { owner, part, writeId }
        this.rows.set(formatRowKey(key), { key, content: new Uint8Array(bytes) })
      }
    })
  }

  get(keys: readonly RowKey[]): Promise<RowContent[]> {
    return this.#run('get', () =>
      keys.map((key) => {
        const content = this.rows.get(formatRowKey(key))?.content ?? 'missing'
        if (typeof content !== 'string') return new Uint8Array(content)
        this.#checkLeader()
        return content
      }),
    )
  }

  scan(after: RowKey | undefined, limit: number): Promise<RowKey[]> {
    return this.#run('scan', () =>
      Array.from(this.rows.values(), ({ key }) => key)
        .filter((key) => after === undefined || compareRowKeys(key, after) > 0)
        .toSorted(compareRowKeys)
        .slice(0, limit),
    )
  }

  remove(keys: readonly RowKey[]): Promise<void> {
    return this.#run('remove', () => {
      this.#checkLeader()
      for (const key of keys) this.rows.delete(formatRowKey(key))
    })
  }

  async #run<Result>(operation: Operation, work: () => Result): Promise<Result> {
    await this.#options.intercept?.(operation, 'before')
    const result = work()
    await this.#options.intercept?.(operation, 'after')
    return result
  }

  #checkLeader(): void {
    if (this.#options.isLeading?.() === false)
      throw journalError('SETTEE_JOURNAL_NOT_LEADER', 'another process is the leader now')
  }
}
