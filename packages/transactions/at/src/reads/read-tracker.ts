/**
 * Reports what the statements of a global transaction have read, so that the coordinator can refuse
 * the commit if one of those rows is rolled back. A read itself waits for nothing.
 */
import type { EndRead, ReadResult } from '@settee/drivers/internal'
import { remember, type Clock } from '@settee/kit/internal'
import {
  databaseOf,
  parseLockKeys,
  type InternalResourceHost,
  type ReadRows,
  type TrackedRead,
} from '@settee/tx/internal/resource'
import { escapeTable } from '../lock-keys.ts'
import type { LocalReads, TableRows } from './local-reads.ts'
import {
  findNamedRows,
  findReturnedRows,
  namesOneRow,
  wholeTable,
  type ReadTable,
} from './read-rows.ts'
import type { Source, TableName } from './statement-reads.ts'

/** A function or view that a statement names. */
export interface NamedObject extends TableName {
  readonly isRelation?: boolean
}

export interface ReadCatalog<Session> {
  /** Distinguishes the sessions in which one name means different tables. */
  scopeOf?(session: Session): Promise<string>
  /** Returns undefined for a view, and for a name that it does not know. */
  findTable(session: Session, name: TableName): Promise<ReadTable | undefined>
  /** Returns the tables that functions, views and policies read, named as in lock keys. */
  findIndirectTables(session: Session, statement: ReadingPlan): Promise<readonly string[]>
}

export interface ReadingPlan {
  readonly sources?: readonly Source[] | undefined
  readonly calls: readonly NamedObject[]
}

export interface ReadingStatement {
  readonly xid: string | undefined
  readonly plan: ReadingPlan
  readonly values: readonly unknown[] | undefined
  /** Those of the local transaction, if there is one. */
  readonly local: LocalReads | undefined
  readonly readStamp: (() => string | Promise<string>) | undefined
  /** When it began, on the monotonic clock. Default: now. */
  readonly beganMs?: number
}

export interface ReadTrackerOptions {
  readonly readSetOf: InternalResourceHost['readSetOf']
  readonly resourceId: string
  readonly clock: Clock
  /** How long the catalog's answers are cached, in ms. */
  readonly ttlMs: number
}

interface BoundRead {
  readonly source: Source | undefined
  readonly table: ReadTable | undefined
  readonly read: TrackedRead
}

const maxCachedNames = 10_000
const noRows: ReadResult = { names: [], rows: [] }

export class ReadTracker<Session> {
  readonly #options: ReadTrackerOptions
  readonly #catalog: ReadCatalog<Session>
  readonly #answers = new Map<string, { readonly value: unknown; readonly expiresMs: number }>()
  /** See `ReadRows`. */
  #database = ''

  constructor(options: ReadTrackerOptions, catalog: ReadCatalog<Session>) {
    this.#options = options
    this.#catalog = catalog
  }

  /** Call it after a schema change. */
  clear(): void {
    this.#answers.clear()
  }

  now(): number {
    return this.#options.clock.monotonic()
  }

  /**
   * Call it before a statement that changes nothing, and the returned function when it has ended.
   * Without that call, the read counts as still running.
   */
  async begin(session: Session, statement: ReadingStatement): Promise<EndRead | undefined> {
    const { plan, values = [], local } = statement
    const reads = await this.#add(session, statement, plan.sources ?? [])
    if (reads.length === 0) return undefined
    const end: EndRead = (result) => {
      for (const { source, table, read } of reads) {
        if (source && table && result && read.keys === undefined)
          Object.assign(read, findReturnedRows(source, table, values, result))
        read.endedMs = this.now()
        local?.dropChangedRows(read)
      }
    }
    end.needsRows = reads.some(({ source, read }) => source?.result && read.keys === undefined)
    return end
  }

  /**
   * Call it after a statement that changes or locks rows. The rows that it has found get global locks,
   * so its target counts as read only for the rows that it may have missed.
   *
   * @param findLockKeys returns those of the found rows; undefined if there are none, or it has failed.
   */
  async noteChange(
    session: Session,
    statement: ReadingStatement & { readonly local: LocalReads },
    findLockKeys: (() => string) | undefined,
  ): Promise<void> {
    const { xid, plan, values = [], local } = statement
    local.addRows ??= (rows) => this.#addRows(xid, local, rows)
    const sources = findLockKeys
      ? await this.#withoutFound(session, statement)
      : (plan.sources ?? [])
    if (sources.length === 0 && plan.calls.length === 0) return
    for (const { source, table, read } of await this.#add(session, statement, sources)) {
      read.endedMs = this.now()
      if (!source?.isTarget || !table) continue
      if (read.keys === undefined) {
        Object.assign(read, findReturnedRows(source, table, values, noRows))
        continue
      }
      const found = parseLockKeys(findLockKeys?.() ?? '', 2 ** 30)
      const keys = new Set(found.flatMap((one) => (one.table === read.table ? one.keys : [])))
      read.keys = read.keys.filter((key) => !keys.has(key))
    }
  }

  /** Returns the sources, except for targets in which a statement that has found a row has missed none. */
  async #withoutFound(
    session: Session,
    { plan, values = [] }: ReadingStatement,
  ): Promise<Source[]> {
    const sources: Source[] = []
    for (const source of plan.sources ?? []) {
      if (source.skipsNoRow) continue
      const table = source.isTarget ? await this.#findTable(session, source) : undefined
      // The locks of a table in another database are kept under another resource id.
      if (!table || table.home || !namesOneRow(source, table, values)) sources.push(source)
    }
    return sources
  }

  #addRows(xid: string | undefined, local: LocalReads, rows: TableRows): void {
    const { readSetOf, resourceId } = this.#options
    const times = { beganMs: local.beganMs, endedMs: this.now() }
    const read = { resourceId, database: this.#database, ...wholeTable, ...rows, ...times }
    readSetOf?.(xid)?.add(read)
    local.add(read)
  }

  /**
   * Returns the rows for whose database locks a running statement may be waiting.
   * @param session may reject every query; the tables are then not known.
   */
  async findTargets(
    session: Session,
    statement: Pick<ReadingStatement, 'plan' | 'values'>,
  ): Promise<ReadRows[]> {
    const rows: ReadRows[] = []
    for (const source of statement.plan.sources ?? []) {
      const table = await this.#findTable(session, source).catch(() => undefined)
      rows.push(this.#describe(source, table, statement.values))
    }
    return rows
  }

  async #add(
    session: Session,
    { xid, plan, values, local, readStamp, beganMs: statementBeganMs }: ReadingStatement,
    sources: readonly Source[],
  ): Promise<readonly BoundRead[]> {
    const { readSetOf, resourceId, clock } = this.#options
    const mayRead = sources.length > 0 || plan.calls.some((call) => !('isIndirect' in call))
    const readSet = mayRead ? readSetOf?.(xid) : undefined
    if (readSet === undefined) return []
    const rows: [ReadRows, Source?, (ReadTable | undefined)?][] = []
    for (const source of sources) {
      const table = await this.#findTable(session, source)
      const described = this.#describe(source, table, values)
      rows.push([described, source, table])
      if (table?.home === undefined) continue
      const home = { resourceId: table.home.resourceId, table: escapeTable(table.home.name) }
      rows.push([{ ...described, ...home }, source, table])
    }
    const names = [...sources, ...plan.calls].map(({ schema, name }) => `${schema}.${name}`)
    const indirectTables = await this.#cached(session, `indirect ${names.join()}`, () =>
      this.#catalog.findIndirectTables(session, { sources, calls: plan.calls }),
    )
    for (const table of indirectTables)
      rows.push([{ resourceId, database: '', table: escapeTable(table), ...wholeTable }])
    if (rows.length === 0) return []
    if (readStamp !== undefined)
      this.#database = await this.#cached(session, 'database', async () =>
        databaseOf(await readStamp()),
      )
    // A local transaction may read from the snapshot of its first statement.
    const beganMs = local?.beganMs ?? statementBeganMs ?? clock.monotonic()
    return rows.map(([some, source, table]) => {
      const database = some.resourceId === resourceId ? this.#database : ''
      const read: TrackedRead = { ...some, database, beganMs, endedMs: undefined }
      readSet.add(read)
      local?.add(read)
      return { source, table, read }
    })
  }

  #describe(source: Source, table: ReadTable | undefined, values?: readonly unknown[]): ReadRows {
    const rows = (table && findNamedRows(source, table, values ?? [])) ?? wholeTable
    const name = escapeTable(table?.name ?? source.name)
    return { resourceId: this.#options.resourceId, database: '', table: name, ...rows }
  }

  #findTable(session: Session, source: TableName): Promise<ReadTable | undefined> {
    const key = `table ${source.schema}.${source.name}`
    return this.#cached(session, key, () => this.#catalog.findTable(session, source))
  }

  async #cached<Value>(session: Session, name: string, load: () => Promise<Value>): Promise<Value> {
    const { clock, ttlMs } = this.#options
    const key = this.#catalog.scopeOf ? `${await this.#catalog.scopeOf(session)} ${name}` : name
    const known = this.#answers.get(key)
    if (known !== undefined && known.expiresMs > clock.monotonic()) return known.value as Value
    const value = await load()
    remember(this.#answers, maxCachedNames, key, { value, expiresMs: clock.monotonic() + ttlMs })
    return value
  }
}
