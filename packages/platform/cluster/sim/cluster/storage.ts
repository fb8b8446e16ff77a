/** What a simulated server stores: the tables of the journal, and a table of rows beside it. */
import { Tables, type Write } from '../../test/support/core/tables.ts'

export class Storage extends Tables {
  /** Replaced at each change, so that copies can share it. */
  rows: ReadonlySet<number> = new Set()

  copy(): Storage {
    return Object.assign(new Storage(), this)
  }
}

export interface StorageWrite extends Omit<Write, 'name' | 'matches' | 'apply'> {
  readonly name: Write['name'] | 'putRow' | 'removeRow'
  readonly row?: number
  matches(storage: Storage): boolean
  apply(storage: Storage): unknown
}

/** One run of a server that accepts writes. After a restart it has another id. */
export interface Server {
  readonly id: string
  readonly storage: Storage
  /** A server that has become `silent` does not close its connections. */
  state: 'up' | 'down' | 'silent'
}

export function putRow(row: number): StorageWrite {
  return {
    name: 'putRow',
    row,
    matches: () => true,
    apply: (to) => (to.rows = new Set(to.rows).add(row)),
  }
}

export function removeRow(row: number): StorageWrite {
  return {
    name: 'removeRow',
    row,
    matches: ({ rows }) => rows.has(row),
    apply: (to) => (to.rows = to.rows.difference(new Set([row]))),
  }
}
