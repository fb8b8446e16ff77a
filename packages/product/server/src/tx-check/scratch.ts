/** The dialect-specific operations of the check, on a scratch schema in the user's server. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { checkDriver } from '@settee/drivers/internal/versions'
import { badOption, type TransactionHost } from '@settee/tx/internal/resource'

export type Mode = 'AT' | 'XA'

export interface Statement {
  readonly text: string
  readonly values?: readonly unknown[]
}

/** Sends statements on one connection. */
export type Send = (statements: readonly Statement[]) => Promise<void>

export interface Scratch {
  readonly dialect: 'postgres' | 'mysql'
  /** SQL for the test tables, their initial rows, and the tables that AT and XA need. */
  readonly sql: { readonly schema: string; readonly seed: string; readonly own: string }
  /** The privilege needed to create the schema. */
  readonly grant: string
  readonly settings: readonly Setting[]
  /** Returns the server's product and version, and the values of {@link settings}. */
  describe(): Promise<{ readonly server: string; readonly values: ReadonlyMap<string, string> }>
  /** Creates the schema. All connections use it from then on. */
  create(modes: readonly Mode[]): Promise<void>
  /** False for a statement that would change a session which a pooler shares with other clients. */
  canRun?(statement: Statement): boolean
  /** Opens a new pool, with the given mode or else with the plain driver. */
  open(transactional?: { readonly mode: Mode; readonly tx: TransactionHost }): Send
  /** Returns the statements that reset the generated keys of empty tables. */
  restartKeys(): Promise<readonly string[]>
  /** Returns the rows of each table, in a form that shows any differing byte. */
  read(tables: readonly string[]): Promise<readonly (readonly unknown[])[]>
  /** Closes all connections, and removes the schema if it may have been created. */
  remove(): Promise<void>
}

/**
 * A server setting whose effect the check cannot test, because it matters only in a crash or on a
 * replica.
 */
export type Setting = readonly [name: string, risky?: RegExp, advice?: string]

export const connectTimeoutMs = 10_000
/** Longest wait for a lock, or in PostgreSQL for any statement, in seconds. */
export const timeoutSeconds = 60
/**
 * The lock wait is short, because in the check only a statement that waits for an earlier branch of
 * its own transaction reaches this timeout.
 */
export const modeOptions = { lockWaitMs: 1000 } as const

/** Loads the driver from the current project, or else from Settee's installation. */
export function loadDriver(name: 'pg' | 'mysql2/promise'): unknown {
  const driver = name === 'pg' ? name : 'mysql2'
  for (const basePath of [join(process.cwd(), 'package.json'), import.meta.url]) {
    try {
      const module = createRequire(basePath)(name) as object
      checkDriver(module, driver)
      return module
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    }
  }
  throw badOption(`the driver is missing: npm install ${driver}`)
}
