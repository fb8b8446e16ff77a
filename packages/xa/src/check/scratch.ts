/** What the check needs of a dialect: a schema of its own on somebody's server. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { checkDriver } from '@settee/kit/drivers'
import { badOption, type TransactionHost } from '@settee/tx/resource'

export type Mode = 'AT' | 'XA'

export interface Statement {
  readonly text: string
  readonly values?: readonly unknown[]
}

/** Sends statements on one connection. */
export type Send = (statements: readonly Statement[]) => Promise<void>

export interface Scratch {
  readonly dialect: 'postgres' | 'mysql'
  /** The tables of the forms, their first rows, and the tables of the modes, as SQL. */
  readonly sql: { readonly schema: string; readonly seed: string; readonly own: string }
  /** The right that creating it takes. */
  readonly grant: string
  readonly settings: readonly Setting[]
  /** Make and version, and the values of {@link settings}. */
  describe(): Promise<{ readonly server: string; readonly values: ReadonlyMap<string, string> }>
  /** From then on all connections are in the schema. */
  create(): Promise<void>
  /** On a new pool; without a mode that of the bare driver. */
  open(under?: { readonly mode: Mode; readonly tx: TransactionHost }): Send
  /** What gives generated keys their first number, for tables that are empty. */
  restartKeys(): Promise<readonly string[]>
  /** The rows of each table, in a form that differs when a byte does. */
  read(tables: readonly string[]): Promise<readonly (readonly unknown[])[]>
  /** Closes all connections, and removes the schema if it may have been created. */
  remove(): Promise<void>
}

/** One that no trial can judge, for it shows only in a crash or on a replica. */
export type Setting = readonly [name: string, risky?: RegExp, advice?: string]

export const connectTimeoutMs = 10_000
/** Longest wait for a lock, or in PostgreSQL for any statement, in seconds. */
export const patienceSeconds = 60
/** Only a form that waits for its own earlier branch meets it. */
export const modeOptions = { lockWaitMs: 1000 } as const

/** That of the project in which the command runs, or else one beside Settee. */
export function loadDriver(name: 'pg' | 'mysql2/promise'): unknown {
  const driver = name === 'pg' ? name : 'mysql2'
  for (const from of [join(process.cwd(), 'package.json'), import.meta.url]) {
    try {
      const module = createRequire(from)(name) as object
      checkDriver(module, driver)
      return module
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    }
  }
  throw badOption(`the driver is missing: npm install ${driver}`)
}
