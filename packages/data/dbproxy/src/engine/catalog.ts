/**
 * Caches the databases' metadata on tables, views and routines. It is loaded on first use,
 * discarded after a schema change through this engine, and reloaded every minute to pick up other
 * schema changes.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { Clock } from '@settee/kit/internal'
import { callsInCode, codeOf, readConstraints, type Constraints } from '../core/constraints.ts'
import type { Definitions, TableFacts } from '../core/context.ts'
import type { CompiledRules, Table } from '../core/layout.ts'
import type { LogicByTable } from '../core/logic.ts'
import { findShardedAccess } from '../core/sharded-access.ts'
import { findStable } from '../core/stable-functions.ts'
import { readUniqueKeys, type UniqueKey } from '../core/key-definitions.ts'
import { findTriggerColumns, hasGlobalKeys } from '../core/unique-keys.ts'
import { dbproxyError } from '../errors.ts'
import { briefSelect, type Dialect } from './dialect.ts'
import type { RunSql, Shard } from './components.ts'
import type { Cell } from './ports.ts'

type Rows = readonly (readonly Cell[])[]

const refreshMs = 60_000
const sampleCount = 40
const sampleWaitMs = 5000

export const noDefinitions: Definitions = {
  database: undefined,
  aggregates: new Set(),
  volatile: new Set(),
  immutable: new Set(),
  stable: new Set(),
  routines: new Set(),
  setReturning: new Set(),
  varying: new Set(),
  shardedAccess: new Map(),
  sources: new Map(),
  triggerCode: new Map(),
}

export class Catalog {
  /** Increases whenever the metadata may have changed. */
  version = 0
  definitions: Definitions = noDefinitions
  readonly #dialect: Dialect
  readonly #rules: CompiledRules
  readonly #shards: readonly Shard[]
  readonly #clock: Clock
  #factsByTable = new Map<Table, TableFacts>()
  /** By the list of shards that were asked. */
  #logic = new Map<string, Promise<LogicByTable>>()
  #loading: Promise<void> | undefined
  #refreshAt = Infinity

  constructor(dialect: Dialect, rules: CompiledRules, shards: readonly Shard[], clock: Clock) {
    this.#dialect = dialect
    this.#rules = rules
    this.#shards = shards
    this.#clock = clock
  }

  readonly factsOf = (table: Table): TableFacts | undefined => this.#factsByTable.get(table)

  /** Resolves when `definitions` are known. */
  load(): Promise<void> {
    if (this.#loading !== undefined) return this.#loading
    const loading: Promise<void> = this.readDefinitions().then(
      (definitions) => {
        if (this.#loading !== loading) return this.load()
        this.definitions = definitions
        this.#refreshAt = this.#clock.monotonic() + refreshMs
        return undefined
      },
      (error: unknown) => {
        if (this.#loading === loading) this.#loading = undefined
        throw error
      },
    )
    return (this.#loading = loading)
  }

  /**
   * Returns undefined if the table does not exist.
   * @throws SETTEE_DBPROXY_BAD_RULES.
   */
  async loadTable(table: Table): Promise<TableFacts | undefined> {
    const facts = this.#factsByTable
    if (facts.has(table)) return facts.get(table)
    const result = await this.readTable(table)
    if (result === undefined) return undefined
    if (table.key !== undefined) await this.#checkRowPlacement(table)
    facts.set(table, result)
    return result
  }

  /** Returns the triggers, policies and similar logic of the first of these shards that responds. */
  loadLogic(shards: readonly number[]): Promise<LogicByTable> {
    const [cache, key] = [this.#logic, shards.join()]
    if (!cache.has(key)) {
      cache.set(key, this.#readLogic(shards))
      cache.get(key)!.catch(() => cache.delete(key))
    }
    return cache.get(key)!
  }

  #readLogic(shards: readonly number[]): Promise<LogicByTable> {
    return this.#dialect.readLogic(async (sql) => (await this.#queryAny(shards, sql)).rows)
  }

  /**
   * Checks a sample of rows against the rule. Swapped shard addresses or a changed rule would hide
   * existing rows and misplace new rows.
   */
  async #checkRowPlacement(table: Table): Promise<void> {
    const { quote } = this.#dialect
    const head = briefSelect[this.#dialect.name]
    const sql = `${head} ${quote(table.key!)} FROM ${quote(table.name)} LIMIT ${sampleCount}`
    const checks = table.shards.map(async (index) => {
      const shard = this.#shards[index]!
      // A shard that is down or locked is skipped, so that it does not block the other shards.
      // Statements that use that shard report the failure.
      const rows = await shard
        .ready()
        .then(() => shard.primary.runQuery(sql))
        .catch(() => [])
      const expectedShards = rows.map(([key]) =>
        key === null ? index : (table.shardOf(key!) ?? index),
      )
      const misplacedShards = expectedShards.filter((expectedShard) => expectedShard !== index)
      if (misplacedShards.length * 4 <= rows.length) return
      throw dbproxyError(
        'SETTEE_DBPROXY_BAD_RULES',
        `${shard.primary.name} has rows of "${table.name}" that the rule assigns to the shard "${this.#rules.shards[misplacedShards[0]!]}"; ` +
          'check the addresses of the shards, and change a rule only with settee dbproxy move',
      )
    })
    await Promise.race([Promise.all(checks), pause(sampleWaitMs, undefined, { ref: false })])
  }

  /**
   * @param run runs SQL inside the client's transaction. It is needed after a schema change,
   *   because other connections cannot see the tables that the transaction has created.
   */
  async readTable(table: Table, run?: RunSql): Promise<TableFacts | undefined> {
    const sql = this.#dialect.columnsSql(table.name)
    const rows = run ? await run(sql) : (await this.#queryAny(table.shards, sql)).rows
    if (rows.length === 0) return undefined
    const constraintsSql = this.#dialect.constraintsSql()
    const queries = run
      ? [run(constraintsSql)]
      : this.#shardsOfChildTables(table).map(
          async (shards) => (await this.#queryAny(shards, constraintsSql)).rows,
        )
    const constraints = readConstraints(table.name, (await Promise.all(queries)).flat())
    const uniqueKeys = await this.readKeys(table, run)
    const facts = { ...factsOf(table, rows), ...constraints, uniqueKeys }
    if (!hasGlobalKeys(table) || uniqueKeys.every(({ isLocal }) => isLocal)) return facts
    const logic = await (run ? this.#dialect.readLogic(run) : this.#readLogic(table.shards))
    return { ...facts, triggerColumns: findTriggerColumns(table.name, logic, this.#dialect.name) }
  }

  /** @param run as for {@link readTable}. */
  async readKeys(table: Table, run?: RunSql): Promise<UniqueKey[]> {
    if (!hasGlobalKeys(table) && table.kind !== 'everywhere') return []
    const sql = this.#dialect.uniqueKeysSql(table.name)
    return readUniqueKeys(
      table,
      run ? await run(sql) : (await this.#queryAny(table.shards, sql)).rows,
    )
  }

  /**
   * Returns the groups of shards to query for foreign keys. A foreign key is in the catalog only on
   * the shards of the referencing table.
   */
  #shardsOfChildTables({ kind, shards }: Table): (readonly number[])[] {
    const tables = kind === 'everywhere' ? [...this.#rules.to.values()] : []
    const tablesOnOtherShards = tables.filter(
      (one) => one.kind === 'sharded' && one.shards[0] !== 0,
    )
    return [
      shards,
      ...new Map(tablesOnOtherShards.map((one) => [one.shards[0], one.shards])).values(),
    ]
  }

  forget(): void {
    this.version++
    this.#factsByTable = new Map()
    this.#logic = new Map()
    this.#loading = undefined
    this.#refreshAt = Infinity
  }

  /**
   * Refreshes in the background, so that a shard that is down does not block statements on the
   * other shards.
   */
  refreshIfDue(): void {
    const overdueMs = this.#clock.monotonic() - this.#refreshAt
    if (overdueMs < 0) return
    // After a long idle period, the metadata is too old to use even for one statement.
    if (overdueMs > refreshMs) return this.forget()
    this.#refreshAt = this.#clock.monotonic() + refreshMs
    void this.#refresh(this.#factsByTable).catch(() => {})
  }

  async #refresh(facts: Map<Table, TableFacts>): Promise<void> {
    const logic = this.#logic
    const definitions = await this.readDefinitions()
    if (facts !== this.#factsByTable) return
    this.definitions = {
      ...definitions,
      database: definitions.database ?? this.definitions.database,
    }
    for (const table of facts.keys()) {
      const result = await this.readTable(table).catch(() => facts.get(table))
      if (result === undefined) facts.delete(table)
      else facts.set(table, result)
    }
    for (const key of logic.keys()) {
      const result = await this.#readLogic(key.split(',').map(Number)).catch(() => undefined)
      if (result !== undefined) logic.set(key, Promise.resolve(result))
    }
    this.version++
  }

  /** Returns the result of the first shard that responds. */
  async #queryAny(shards: readonly number[], sql: string): Promise<{ rows: Rows; index: number }> {
    let failure: unknown
    for (const index of shards) {
      try {
        await this.#shards[index]!.ready()
        return { rows: await this.#shards[index]!.primary.runQuery(sql), index }
      } catch (error) {
        failure ??= error
      }
    }
    throw failure
  }

  /** @param run as for {@link readTable}, on the first shard. */
  async readDefinitions(run?: RunSql): Promise<Definitions> {
    const allShards = [...this.#shards.keys()]
    const { definitionsSql: sql } = this.#dialect
    const response = run ? { rows: await run(sql), index: 0 } : await this.#queryAny(allShards, sql)
    const rows = response.rows.filter(([kind]) => !/^(?:scalar|builtins|relations)$/.test(kind!))
    const namesOf = (kind: string): string[] =>
      rows.flatMap((row) => (row[0] === kind ? row[1]! : []))
    const isVarying = ([kind, , source]: Rows[number]): boolean =>
      kind === 'routine' &&
      (/\b(?:limit|fetch\s+first|distinct\s+on|\w+_agg)\b/i.test(codeOf(source!)) ||
        callsInCode(codeOf(source!)).some((one) => this.#dialect.volatile.test(one)))
    const setOf = (kind: string): Set<string> =>
      new Set(namesOf(kind).map((name) => name.toLowerCase()))
    const sourcesOf = (kinds: RegExp): Map<string, string> => {
      const sources = new Map<string, string>()
      for (const [, name, source] of rows.filter(([kind]) => kinds.test(kind!))) {
        const key = name!.toLowerCase()
        sources.set(key, `${sources.get(key) ?? ''}\n${source ?? ''}`)
      }
      return sources
    }
    return {
      database: response.index === 0 ? namesOf('database')[0] : undefined,
      aggregates: setOf('aggregate'),
      views: setOf('view'),
      serialColumns: new Map(
        rows
          .filter(([kind]) => kind === 'serial')
          .map(([, name, json]) => [name!.toLowerCase(), JSON.parse(json!)]),
      ),
      volatile: setOf('volatile'),
      routines: setOf('routine').union(setOf('volatile')),
      setReturning: setOf('set'),
      immutable: setOf('immutable').difference(setOf('routine')),
      stable: findStable(response.rows, this.#dialect, this.#rules),
      shardedAccess: findShardedAccess(
        rows.filter(([kind]) => kind !== 'trigger' && kind !== 'serial'),
        this.#rules,
      ),
      varying: new Set(rows.filter(isVarying).map(([, name]) => name!.toLowerCase())),
      sources: sourcesOf(/^(?:view|routine|immutable|volatile|aggregate)$/),
      triggerCode: sourcesOf(/^trigger$/),
    }
  }
}

function factsOf(table: Table, rows: Rows): Omit<TableFacts, keyof Constraints | 'uniqueKeys'> {
  const findColumn = (column: string): readonly Cell[] => {
    const row =
      rows.find(([name]) => name === column) ??
      rows.find(([name]) => name!.toLowerCase() === column.toLowerCase())
    if (row !== undefined) return row
    throw dbproxyError(
      'SETTEE_DBPROXY_BAD_RULES',
      `the table "${table.name}" has no column "${column}"; fix its rule`,
    )
  }
  for (const column of Object.keys(table.ids)) findColumn(column)
  const key = table.key === undefined ? [] : findColumn(table.key)
  const [, type, step, hasLooseCollation] = key
  const [low, high] = key.slice(8, 10).map((bound) => (bound === null ? undefined : BigInt(bound)))
  if (type !== undefined && type !== table.type && !(type === 'text' && table.type === 'uuid')) {
    const message = `"${table.name}.${table.key}" has the type ${type}, but its rule declares ${table.type}`
    throw dbproxyError('SETTEE_DBPROXY_BAD_RULES', message)
  }
  return {
    keyName: key[0] ?? undefined,
    hasLooseKeyCollation: hasLooseCollation === '1',
    isOrderKnown: rows[0]![7] === '1',
    keyBounds: low === undefined || high === undefined ? undefined : [low, high],
    keyStep: Number(step ?? 1),
    columns: rows.map((row) => ({
      name: row[0]!.toLowerCase(),
      isAutoIncrement: row[4] === '1',
      exactName: row[0]!,
      isBinaryUuid: row[10] === '1',
      defaultSql: row[5] ?? undefined,
      maxValue: row[1] === 'integer' && row[9] !== null ? BigInt(row[9]!) : undefined,
      hasOnUpdateTime: row[6] === '1',
      storedSql: row[11] ?? undefined,
      isFloat: /^(?:float|double)/.test(row[1]!),
      isRequired: row[12] === '1',
      isZoned: row[1] === 'timestamptz',
    })),
  }
}
