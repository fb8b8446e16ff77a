/**
 * The global index of a cross-shard key: for each value, the shard that claimed it last. An entry is
 * on the shard that its digest selects, and is committed at once, on a connection of the engine. So
 * it may point to a row that was never committed or has been deleted, and its readers verify it.
 */
import { hash, randomBytes } from 'node:crypto'
import type { Table } from '../core/layout.ts'
import { rowsPerQuery } from '../core/plan-unique.ts'
import type { UniqueKey } from '../core/key-definitions.ts'
import type { KeyValue } from '../core/unique-keys.ts'
import { chunksOf } from '../core/write-plan.ts'
import { forgetOwnTables, openOwnTable, type OwnTable } from '../shards/own-tables.ts'
import type { EngineContext } from './engine-context.ts'
import { settleAll } from './links.ts'
import type { Cell } from './ports.ts'

export interface Entry {
  readonly value: KeyValue
  /** Negative if the table is not on the shard that the entry names. */
  readonly shard: number
  /** PostgreSQL: the advisory lock that the claiming transaction holds on its shard. */
  readonly holder: string
}

export interface StoredEntry extends Entry {
  readonly digest: string
  /** Differs after each claim. */
  readonly version: string
}

/** @format */
const indexTable: OwnTable = {
  name: 'settee_shard_unique',
  ddl(dialect) {
    const isMysql = dialect === 'mysql'
    const bytes = (size: number): string => (isMysql ? `binary(${size})` : 'bytea')
    return `CREATE TABLE IF NOT EXISTS settee_shard_unique (
  digest ${bytes(24)} NOT NULL PRIMARY KEY, shard varchar(48) NOT NULL, holder bigint NOT NULL,
  version bigint NOT NULL, previous bigint NOT NULL, literals ${isMysql ? 'longblob' : 'bytea'} NOT NULL
)${isMysql ? ' ENGINE = InnoDB' : ''}`
  },
}

const missingTableCodes: ReadonlySet<unknown> = new Set(['42P01', 1146])
/** Deadlocks and serialization failures. */
const conflictCodes: ReadonlySet<unknown> = new Set(['40P01', '40001', 1213, 1020])

/** A positive 63-bit number. */
export function randomId(): string {
  return String((randomBytes(8).readBigUInt64BE() >> 1n) | 1n)
}

export class GlobalIndex {
  readonly #engine: EngineContext
  readonly #table: Table
  /** The first 8 bytes of each digest, which keep the entries of one key together. @format */
  readonly #prefix: string
  /** Sorted by name, because the order of the shards in the rules has no meaning. */
  readonly #homes: readonly number[]

  constructor(engine: EngineContext, table: Table, { parts, predicate }: UniqueKey) {
    const { shards: names, name } = engine.rules
    const definition = parts.map(({ sql, kind, prefixLength }) => [sql, kind, prefixLength])
    const identity = JSON.stringify([name, table.name.toLowerCase(), definition, predicate])
    this.#engine = engine
    this.#table = table
    this.#prefix = hash('sha256', identity).slice(0, 16)
    this.#homes = table.shards.toSorted((a, b) => (names[a]! < names[b]! ? -1 : 1))
  }

  /** @format */
  digestOf({ identity }: Pick<KeyValue, 'identity'>): string {
    return this.#prefix + hash('sha256', identity).slice(0, 32)
  }

  /** Returns the entries that exist, by digest. */
  async read(digests: readonly string[]): Promise<Map<string, StoredEntry>> {
    const reads = this.#batchesOf(digests).map(([home, batch]) =>
      this.#select(home, `digest IN (${batch.map((one) => this.#bytes(one)).join()})`),
    )
    return new Map((await settleAll(reads)).flat().map((entry) => [entry.digest, entry]))
  }

  /** Returns up to `count` entries from a random place. */
  async sample(count: number): Promise<StoredEntry[]> {
    const from = this.#prefix + randomBytes(16).toString('hex')
    const [first, start, last] = [this.#prefix.padEnd(48, '0'), from, this.#prefix.padEnd(48, 'f')]
    const between = (low: string, high: string, limit: number): Promise<StoredEntry[]> =>
      this.#select(
        this.#homeOf(from),
        `digest >= ${this.#bytes(low)} AND digest < ${this.#bytes(high)} ORDER BY digest LIMIT ${limit}`,
      )
    const entries = await between(start, last, count)
    if (entries.length === count) return entries
    return [...entries, ...(await between(first, start, count - entries.length))]
  }

  /**
   * Stores each entry, unless it has changed since `known` was read. All processes go in the same
   * order and stop at their first loss, so that two statements do not end up waiting for each other.
   * @returns the digests that were stored.
   */
  async claim(
    entries: ReadonlyMap<string, Entry>,
    known: ReadonlyMap<string, StoredEntry>,
  ): Promise<string[]> {
    const version = randomId()
    const storedDigests: string[] = []
    for (const [home, batch] of this.#batchesOf([...entries.keys()])) {
      const rows = batch.map((digest) => {
        const { shard, holder, value } = entries.get(digest)!
        const literals = this.#bytes(Buffer.from(JSON.stringify(value)).toString('hex'))
        const previous = known.get(digest)?.version ?? 0
        return `(${this.#bytes(digest)}, '${this.#engine.rules.shards[shard]}', ${holder}, ${version}, ${previous}, ${literals})`
      })
      const stored = await this.#run(home, (name) =>
        this.#claimSql(name, rows.join(), batch, version),
      ).catch((error: unknown) => {
        if (!conflictCodes.has(codeOf(error))) throw error
        return []
      })
      for (const [digest] of stored) storedDigests.push(digest!)
      if (stored.length < batch.length) break
    }
    return storedDigests
  }

  /** Deletes the entries that have not changed since they were read. */
  async remove(entries: readonly StoredEntry[]): Promise<void> {
    for (const [home, batch] of Map.groupBy(entries, ({ digest }) => this.#homeOf(digest))) {
      const rows = batch.map(
        (one) => `digest = ${this.#bytes(one.digest)} AND version = ${one.version}`,
      )
      await this.#run(home, (name) => [`DELETE FROM ${name} WHERE ${rows.join(' OR ')}`])
    }
  }

  #claimSql(name: string, rows: string, digests: readonly string[], version: string): string[] {
    const columns = ['shard', 'holder', 'literals', 'version']
    const names = '(digest, shard, holder, version, previous, literals)'
    if (this.#engine.dialect.name === 'postgres') {
      return [
        `INSERT INTO ${name} AS e ${names} VALUES ${rows} ON CONFLICT (digest) DO UPDATE
          SET ${columns.map((one) => `${one} = excluded.${one}`).join()}
          WHERE e.version = excluded.previous RETURNING ${this.#hex('digest')}`,
      ]
    }
    // MySQL assigns from left to right, so `version` comes last.
    const updates = columns.map(
      (one) => `${one} = IF(version = VALUES(previous), VALUES(${one}), ${one})`,
    )
    return [
      `INSERT INTO ${name} ${names} VALUES ${rows} ON DUPLICATE KEY UPDATE ${updates.join()}`,
      `SELECT ${this.#hex('digest')} FROM ${name}
        WHERE digest IN (${digests.map((one) => this.#bytes(one)).join()}) AND version = ${version}`,
    ]
  }

  async #select(home: number, condition: string): Promise<StoredEntry[]> {
    const cells = `${this.#hex('digest')}, shard, holder, version, ${this.#hex('literals')}`
    const rows = await this.#run(home, (name) => [
      `SELECT ${cells} FROM ${name} WHERE ${condition}`,
    ])
    return rows.map(([digest, shard, holder, version, literals]) => ({
      digest: digest!,
      shard: this.#table.shards.find((one) => this.#engine.rules.shards[one] === shard) ?? -1,
      holder: holder!,
      version: version!,
      value: JSON.parse(Buffer.from(literals!, 'hex').toString()) as KeyValue,
    }))
  }

  async #run(
    home: number,
    textsOf: (name: string) => readonly string[],
  ): Promise<readonly (readonly Cell[])[]> {
    const shard = this.#engine.shards[home]!
    await shard.ready()
    const run = async (): ReturnType<typeof shard.primary.runQuery> =>
      shard.primary.runQuery(
        ...textsOf(await openOwnTable(this.#engine.dialect.name, shard.primary, indexTable)),
      )
    return run().catch((error: unknown) => {
      if (!missingTableCodes.has(codeOf(error))) throw error
      forgetOwnTables(shard.primary)
      return run()
    })
  }

  #batchesOf(digests: readonly string[]): [home: number, digests: string[]][] {
    const byHome = Map.groupBy(digests.toSorted(), (digest) => this.#homeOf(digest))
    return this.#homes.flatMap((home) =>
      chunksOf(byHome.get(home) ?? [], rowsPerQuery).map((batch): [number, string[]] => [
        home,
        batch,
      ]),
    )
  }

  #homeOf(digest: string): number {
    return this.#homes[Number.parseInt(digest.slice(-8), 16) % this.#homes.length]!
  }

  #bytes(hex: string): string {
    return this.#engine.dialect.name === 'mysql' ? `x'${hex}'` : `decode('${hex}', 'hex')`
  }

  #hex(column: string): string {
    return this.#engine.dialect.name === 'mysql'
      ? `LOWER(HEX(${column}))`
      : `encode(${column}, 'hex')`
  }
}

export function codeOf(error: unknown): unknown {
  const { errno, code } = error as { readonly errno?: unknown; readonly code?: unknown }
  return errno ?? code
}
