/**
 * Caches table metadata, because reading it takes round trips.
 *
 * A table name resolves through the session's search_path, so the name is only a hint. Every image
 * carries the oid of its table, and {@link TableCache.byOid} is authoritative.
 */
import { refuse } from '@settee/drivers/internal'
import type { Connection } from '@settee/drivers/internal/postgres'
import type { Clock } from '@settee/kit/internal'
import type { UndoTable } from '../undo-table.ts'
import { readSource } from './routine-source.ts'
import { factsOf, RoutineCache, type Reach } from './routines.ts'
import type { Table } from './table.ts'

export interface TableCacheOptions {
  /** How long table metadata is cached, in ms. */
  readonly ttlMs: number
  /** Maximum number of cached tables, and of cached names of functions. */
  readonly maxTables: number
  readonly undoLogTable: string
  readonly undoTable: Pick<UndoTable, 'find'>
  readonly clock: Clock
}

export class TableCache {
  readonly routines: RoutineCache
  readonly #options: TableCacheOptions
  readonly #tables = new Map<number, { readonly table: Table; readonly expiresMs: number }>()
  readonly #oids = new Map<string, number>()

  constructor(options: TableCacheOptions) {
    this.#options = options
    this.routines = new RoutineCache({ ...options, maxNames: options.maxTables })
  }

  /** The table that the SQL name `reference` resolves to in the session of `client`. */
  async byName(client: Connection, reference: string): Promise<Table | undefined> {
    const cachedTable = this.#getCached(this.#oids.get(reference) ?? 0)
    if (cachedTable !== undefined) return cachedTable
    const table = await this.#load(client, reference)
    if (this.#oids.size >= this.#options.maxTables) this.#oids.clear()
    if (table !== undefined) this.#oids.set(reference, table.oid)
    return table
  }

  /**
   * The table that an undo log names. An unqualified name is looked up in `public` first, and then
   * through the search_path, because a Java client may have meant its current schema.
   */
  async byLoggedName(client: Connection, name: string): Promise<Table | undefined> {
    const isUnqualified = /^("([^"]|"")+"|[^".]+)$/.test(name)
    const inPublic = isUnqualified ? await this.byName(client, `public.${name}`) : undefined
    const table = inPublic ?? (await this.byName(client, name))
    return table?.root?.primaryKey.length ? table.root : table
  }

  /** @param fingerprint the table's current fingerprint, if the caller has read it. */
  async byOid(client: Connection, oid: number, fingerprint?: string): Promise<Table> {
    const cachedTable = this.#getCached(oid)
    if (cachedTable !== undefined) {
      if (fingerprint === undefined || fingerprint === cachedTable.fingerprint) return cachedTable
      this.clear()
    }
    const table = await this.#load(client, oid)
    if (table === undefined) throw refuse(`table ${oid}`, 'it was dropped', 'try again')
    return table
  }

  /** Drops the tables of a refused statement, because the user may have removed the cause. */
  forget(tables: readonly Table[]): void {
    for (const { oid, root } of tables) {
      this.#tables.delete(oid)
      if (root !== undefined) this.#tables.delete(root.oid)
    }
    this.routines.clear()
  }

  /** Clears the cache, after a sign of a schema change. */
  clear(): void {
    this.#tables.clear()
    this.#oids.clear()
    this.routines.clear()
  }

  #getCached(oid: number): Table | undefined {
    const entry = this.#tables.get(oid)
    const isFresh = entry !== undefined && entry.expiresMs > this.#options.clock.monotonic()
    return isFresh && entry.table.obstacle === undefined ? entry.table : undefined
  }

  async #load(client: Connection, oidOrName: number | string): Promise<Table | undefined> {
    const { undoTable, undoLogTable, maxTables, clock, ttlMs } = this.#options
    const missingUndoLog = (await undoTable.find(client)) === undefined ? undoLogTable : undefined
    // Like the engine (../load-engine.ts), these do not delay the start of the application.
    const { readCatalogEntry } = await import('./catalog-query.ts')
    const { describeTable } = await import('./describe-table.ts')
    const entry = await readCatalogEntry(client, oidOrName)
    if (entry === undefined) return undefined
    const triggers: Reach[] = []
    for (const { routine } of entry.triggers) {
      triggers.push(await this.routines.follow(client, factsOf(routine)))
    }
    // A change of a view writes the tables below it.
    const view = new Set(entry.kind === 'v' ? [entry.name] : [])
    const facts = readSource(entry.expressions.join(' '))
    const expressionSource = { ...facts, names: facts.names.union(view), writtenNames: view }
    const expressions = await this.routines.follow(client, expressionSource)
    const root = entry.rootOid === entry.oid ? undefined : await this.#load(client, entry.rootOid)
    const table = describeTable(entry, { root, missingUndoLog, expressions, triggers })
    if (this.#tables.size >= maxTables) this.#tables.clear()
    this.#tables.set(table.oid, { table, expiresMs: clock.monotonic() + ttlMs })
    return table
  }
}
