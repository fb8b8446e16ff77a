/**
 * The rows that the actions of foreign keys can reach from some parents. They are locked and read
 * level by level before the statement, and read again after it. A locked parent gets no new child.
 */
import { sqlState } from '@settee/drivers/internal/postgres'
import { captureRemedy } from '../capture/names.ts'
import { columnIndexes, keyIndexes, type ForeignKey, type Table } from '../catalog/table.ts'
import type { RawRow } from '../internal-query.ts'
import { findMatchingRows, pick, type RowSearch } from '../matching-rows.ts'
import type { WriteCount } from '../write-counts.ts'
import { rawKey } from './image-rows.ts'
import type { Recording } from './recording.ts'
import { checkRowCount, refuseTable } from './refusals.ts'
import { imageObstacleOf } from './requirements.ts'
import { differsAt, isUpdated, type TouchedRow, type TouchedTable } from './touched.ts'

/** The rows whose change makes the server run the action of a foreign key. */
export function cascadingRowsOf({ table, rows }: TouchedTable): readonly TouchedRow[] {
  const hasDeleteAction = table.referencedBy.some(({ onDelete }) => onDelete !== 'none')
  const referenced = table.referencedBy.flatMap(({ onUpdate, parent }) =>
    onUpdate === 'none' ? [] : columnIndexes(table, parent.columns),
  )
  return rows.filter((row) =>
    row.after === undefined ? hasDeleteAction : isUpdated(row) && differsAt(row, referenced),
  )
}

interface Node {
  readonly table: Table
  readonly before: RawRow | undefined
  /** What the statement itself has done to the row. */
  own?: TouchedRow
  /** The parents whose new values an ON UPDATE CASCADE copies into the row. */
  readonly parents: Map<ForeignKey, Node>
  /** The changes of the row that have been followed already. */
  readonly followed: Set<string>
}

/** An expected change of a row: an update of `columns`, or else its deletion. */
interface NodeChange {
  readonly node: Node
  readonly columns: readonly string[] | undefined
}

export class DependentRows {
  /** By table, the most updates that the statement and its cascades can make. */
  readonly updateCounts: Map<number, number> = new Map()
  readonly #recording: Recording
  readonly #nodes = new Map<string, Node>()
  readonly #startIds = new Set<string>()
  /** The tables that the cascades are known to reach. No other table is searched. */
  readonly #written: ReadonlySet<number>

  private constructor(recording: Recording, writes: readonly WriteCount[]) {
    this.#written = new Set(writes.map(({ rootOid }) => rootOid))
    this.#recording = recording
  }

  /** @param parents the rows of a run that has been rolled back. */
  static async lock(
    recording: Recording,
    parents: readonly TouchedTable[],
    writes: readonly WriteCount[],
  ): Promise<DependentRows> {
    const dependents = new DependentRows(recording, writes)
    let level: NodeChange[] = []
    for (const touched of parents) level = level.concat(await dependents.#lockParents(touched))
    while (level.length > 0) {
      const byTable = Map.groupBy(level, ({ node }) => node.table)
      level = []
      for (const [table, changes] of byTable) {
        for (const key of table.referencedBy) {
          level = level.concat(await dependents.#lockChildren(table, key, changes))
        }
      }
    }
    return dependents
  }

  /** Whether the dependent rows of all these parents are known. */
  covers(parents: readonly TouchedTable[], writes: readonly WriteCount[]): boolean {
    if (!writes.every(({ rootOid }) => this.#written.has(rootOid))) return false
    return parents.every(
      ({ table, rows }) =>
        table.primaryKey.length === 0 ||
        rows.every((row) => this.#startIds.has(startIdOf(table, row))),
    )
  }

  /** Reads all rows after the statement, and returns its own rows together with the changed ones. */
  async readChanges(touched: readonly TouchedTable[]): Promise<TouchedTable[]> {
    const nodes = new Set<Node>()
    for (const { table, rows } of touched) {
      this.#countUpdates(table, rows.filter(isUpdated).length)
      for (const own of rows) {
        const node = own.before ? this.#nodeOf(table, own.before) : createNode(table, undefined)
        nodes.add(Object.assign(node, { own }))
      }
    }
    for (const node of this.#nodes.values()) nodes.add(node)
    const changes: TouchedTable[] = []
    for (const [oid, group] of Map.groupBy(nodes, ({ table }) => table.oid)) {
      const own = touched.find(({ table }) => table.oid === oid)
      const { table } = group[0]!
      if (table.primaryKey.length === 0) changes.push(own!)
      else changes.push({ table, target: own?.target, rows: await this.#readAgain(table, group) })
    }
    return changes
  }

  async #readAgain(table: Table, nodes: readonly Node[]): Promise<TouchedRow[]> {
    const values = nodes.map((node) => keyIndexes(table).map((i) => predictValue(node, i, [])))
    const search = { table, columns: table.primaryKey, values }
    const matches = await findMatchingRows(this.#recording.client, search)
    const allColumns = [...table.columns.keys()]
    return nodes.map(({ before, own }, i) => {
      if (own !== undefined && own.after === undefined) return own
      const after = matches[i]![0]
      // The statement itself may have made the row a child of a changed parent.
      if (own && differsAt({ before: own.after, after }, allColumns)) this.#countUpdates(table, 1)
      return { before, after }
    })
  }

  async #lockParents({ table, rows }: TouchedTable): Promise<NodeChange[]> {
    if (table.primaryKey.length === 0) return []
    const values = rows.map(({ before }) => rawKey(table, before!))
    const matches = await this.#lockRows({ table, columns: table.primaryKey, values })
    return rows.flatMap((row, i) =>
      matches[i]!.flatMap((current) => {
        this.#startIds.add(startIdOf(table, row))
        return follow(this.#nodeOf(table, current), changedReferences(table, row))
      }),
    )
  }

  async #lockChildren(
    parentTable: Table,
    key: ForeignKey,
    allChanges: readonly NodeChange[],
  ): Promise<NodeChange[]> {
    const { environment, client, isOutside } = this.#recording
    const changes = allChanges.filter(({ columns }) =>
      columns === undefined
        ? key.onDelete !== 'none'
        : key.onUpdate !== 'none' && key.parent.columns.some((name) => columns.includes(name)),
    )
    if (changes.length === 0 || !this.#written.has(key.child.oid)) return []
    const table = await environment.tables.byOid(client, key.child.oid)
    if (isOutside === true && table.primaryKey.length === 0) return []
    const indexes = columnIndexes(parentTable, key.parent.columns)
    const matches = await this.#lockRows({
      table,
      fromSql: key.child.fromSql,
      columns: pick(parentTable.columns, indexes).map(({ typeSql }, i) => ({
        name: key.child.columns[i]!,
        typeSql,
      })),
      values: changes.map(({ node }) => pick(node.before!, indexes)),
    })
    const children = changes.flatMap((change, i) =>
      matches[i]!.flatMap((row) => this.#addChild(this.#nodeOf(table, row), key, change)),
    )
    checkRowCount(environment, Math.max(this.#nodes.size, matches.flat().length), 'a cascade')
    return children
  }

  #addChild(child: Node, key: ForeignKey, { node: parent, columns }: NodeChange): NodeChange[] {
    const { table } = child
    const isDeleted = columns === undefined && key.onDelete === 'cascade'
    const obstacle = imageObstacleOf(table, [isDeleted ? 'DELETE' : 'UPDATE'], key.child.columns)
    if (obstacle !== undefined && this.#recording.isOutside !== true) {
      const reason = `the foreign key "${key.name}" cascades to it, and ${obstacle.reason}`
      throw refuseTable(table, { ...obstacle, reason })
    }
    if (isDeleted) return follow(child, undefined)
    this.#countUpdates(table, 1)
    if (columns !== undefined && key.onUpdate === 'cascade') child.parents.set(key, parent)
    return follow(child, key.child.columns)
  }

  async #lockRows(search: RowSearch): Promise<RawRow[][]> {
    const { environment, client } = this.#recording
    const tail = `LIMIT ${environment.limits.maxRows + 1} FOR UPDATE OF t`
    try {
      return await findMatchingRows(client, { ...search, tail })
    } catch (error) {
      if (sqlState(error) !== '42501') throw error
      throw refuseTable(search.table, {
        reason: "a cascade reaches it, and the session's role may not lock its rows",
        remedy: `grant SELECT and UPDATE on it, or ${captureRemedy}`,
      })
    }
  }

  #nodeOf(table: Table, row: RawRow): Node {
    const id = JSON.stringify([table.oid, rawKey(table, row)])
    let node = this.#nodes.get(id)
    if (node === undefined) this.#nodes.set(id, (node = createNode(table, row)))
    return node
  }

  #countUpdates({ oid }: Table, count: number): void {
    this.updateCounts.set(oid, (this.updateCounts.get(oid) ?? 0) + count)
  }
}

function createNode(table: Table, before: RawRow | undefined): Node {
  return { table, before, parents: new Map(), followed: new Set() }
}

/** Returns the change unless it has been followed before, as happens in a cycle. */
function follow(node: Node, columns: readonly string[] | undefined): NodeChange[] {
  const id = JSON.stringify(columns ?? null)
  if (node.followed.has(id)) return []
  node.followed.add(id)
  return [{ node, columns }]
}

/** The referenced columns that have changed; undefined for a deleted row. */
function changedReferences(table: Table, row: TouchedRow): readonly string[] | undefined {
  if (row.after === undefined) return undefined
  const names = new Set(table.referencedBy.flatMap(({ parent }) => parent.columns))
  return [...names].filter((name) => differsAt(row, columnIndexes(table, [name])))
}

function startIdOf(table: Table, row: TouchedRow): string {
  return JSON.stringify([table.oid, rawKey(table, row.before!), changedReferences(table, row)])
}

/** The value that a column has after the statement, if its row still exists. */
function predictValue(node: Node, index: number, path: readonly Node[]): string | null {
  const value = (node.own?.after ?? node.before!)[index]!
  if (value !== node.before?.[index] || path.includes(node)) return value
  for (const [key, parent] of node.parents) {
    const name = key.parent.columns[key.child.columns.indexOf(node.table.columns[index]!.name)]
    if (name === undefined) continue
    const [parentIndex] = columnIndexes(parent.table, [name]) as [number]
    const parentValue = predictValue(parent, parentIndex, [...path, node])
    if (parentValue !== parent.before![parentIndex]) return parentValue
  }
  return value
}
