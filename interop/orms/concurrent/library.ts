/** How an ORM or driver describes its ways to write to the tests of concurrent requests. */
import type { Barrier } from '@settee/tx'
import type { Setup } from './setup.ts'

/** Stores the entries `id` and `id + 1`. */
export type Write<Db> = (db: Db, id: number) => PromiseLike<unknown>

export type Transaction<Db> = (run: (local: Db) => Promise<void>) => PromiseLike<unknown>

export interface OpenLibrary<Db = unknown> {
  /** What a request writes to outside of local transactions. */
  readonly db: Db
  /** These run by themselves, in each form of local transaction, and behind a barrier. */
  readonly writes: Readonly<Record<string, Write<Db>>>
  /** These cannot be part of a local transaction. */
  readonly standaloneWrites?: Readonly<Record<string, Write<Db>>>
  readonly transactions: Readonly<Record<string, Transaction<Db>>>
  /** Runs `run` in a savepoint. */
  nest(local: Db, run: (inner: Db) => Promise<void>): PromiseLike<unknown>
  rowsOf(local: Db, text: string): unknown
  /** For a driver that `barrier()` takes without an adapter. */
  readonly once?: Barrier<Db>
}

export interface Library {
  readonly name: string
  /** The modes that the manual promises on each database. */
  readonly modes: Partial<Record<Setup['dialect'], readonly Setup['mode'][]>>
  open(setup: Setup): OpenLibrary | Promise<OpenLibrary>
}

export const allModes: Library['modes'] = { postgres: ['AT', 'XA'], mysql: ['AT', 'XA'] }

/** Checks the members against one type of connection, and then hides that type. */
export function describeLibrary<Db>(library: OpenLibrary<Db>): OpenLibrary {
  return library as OpenLibrary
}

/** Makes a {@link Write} of a call that stores one entry. */
export function twice<Db>(insert: Write<Db>): Write<Db> {
  return async (db, id) => {
    await insert(db, id)
    await insert(db, id + 1)
  }
}

export function insertText(id: number | string): string {
  return `INSERT INTO entry (id) VALUES (${id})`
}

/** Ends a transaction or savepoint that the application manages itself. */
export async function finish(
  work: Promise<void>,
  local: { commit(): unknown; rollback(): unknown },
): Promise<void> {
  try {
    await work
    await local.commit()
  } catch (error) {
    await local.rollback()
    throw error
  }
}

export async function inSavepoint(
  send: (text: string) => unknown,
  run: () => Promise<void>,
): Promise<void> {
  await send('SAVEPOINT nested')
  await finish(run(), {
    commit: () => send('RELEASE SAVEPOINT nested'),
    rollback: () => send('ROLLBACK TO SAVEPOINT nested'),
  })
}
