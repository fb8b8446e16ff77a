/**
 * A local transaction that may become an XA branch when it ends. The coordinator is not contacted
 * before then.
 *
 *                  begin            alone                          as a branch
 *     PostgreSQL   BEGIN            COMMIT                         register, proof, PREPARE TRANSACTION
 *     MySQL        XA START alias   XA END, XA COMMIT ONE PHASE    register alias, proof, XA END, XA PREPARE
 */
import { runOutside } from '@settee/drivers/internal'
import { errnoOf } from '@settee/drivers/internal/mysql'
import { assert } from '@settee/kit/internal'
import { createAlias, Errno } from '@settee/xa/internal'
import type { LocalTransaction, RunSql } from '../engine/components.ts'
import type { DialectName, Pipeline } from '../engine/ports.ts'
import type { Branches } from './branches.ts'

/** Overrides `completion_type`. */
const endSuffix = ' AND NO CHAIN NO RELEASE'
/**
 * The errors that mean that the transaction no longer exists. 1613 is XA_RBTIMEOUT, and 1614 is
 * XA_RBDEADLOCK.
 */
const goneErrnos: ReadonlySet<unknown> = new Set([Errno.unknownXid, Errno.rolledBack, 1613, 1614])

/**
 * Without `branches`, the transaction's statements run in the caller's context, where `at()` or
 * `xa()` can intercept them.
 */
export async function beginLocalTransaction(
  dialect: DialectName,
  branches: Branches | undefined,
  run: RunSql,
  begin: string,
  pipeline?: Pipeline,
): Promise<LocalTransaction> {
  const isMysql = dialect === 'mysql'
  const alias = isMysql && branches !== undefined ? createAlias() : undefined
  const mysqlBegin = alias === undefined ? 'START TRANSACTION' : `XA START '${alias}'`
  if (pipeline === undefined) await run(isMysql ? mysqlBegin : begin)
  else pipeline.defer(mysqlBegin)
  return new ShardTransaction(run, branches, alias, isMysql ? endSuffix : '', pipeline)
}

class ShardTransaction implements LocalTransaction {
  readonly #run: RunSql
  readonly #branches: Branches | undefined
  readonly #alias: string | undefined
  readonly #suffix: string
  readonly #pipeline: Pipeline | undefined
  /** Also set once the transaction is prepared, because only the coordinator may end it then. */
  #hasEnded = false

  constructor(
    run: RunSql,
    branches: Branches | undefined,
    alias: string | undefined,
    suffix: string,
    pipeline: Pipeline | undefined,
  ) {
    this.#run = run
    this.#branches = branches
    this.#alias = alias
    this.#suffix = suffix
    this.#pipeline = pipeline
  }

  async commit(): Promise<void> {
    if (this.#alias === undefined) await this.#run(`COMMIT${this.#suffix}`)
    else {
      const texts = [`XA END '${this.#alias}'`, `XA COMMIT '${this.#alias}' ONE PHASE`]
      if (this.#pipeline !== undefined) await this.#pipeline.runAll(texts)
      else for (const text of texts) await this.#run(text)
    }
    this.#hasEnded = true
  }

  async rollback(): Promise<void> {
    if (this.#hasEnded) return
    if (this.#alias === undefined) await this.#run(`ROLLBACK${this.#suffix}`)
    else {
      // XA END fails if the transaction has already ended, after a deadlock or a failed commit.
      await this.#run(`XA END '${this.#alias}'`).catch(() => {})
      await this.#run(`XA ROLLBACK '${this.#alias}'`).catch((error: unknown) => {
        if (!goneErrnos.has(errnoOf(error))) throw error
      })
    }
    this.#hasEnded = true
  }

  async prepare(xid: string): Promise<void> {
    assert(
      this.#branches !== undefined,
      'only a shard with a coordinator can prepare a transaction',
    )
    const { resource } = this.#branches
    // Run outside the xid's context. Otherwise a connection that at() or xa() wraps would create
    // its own branch for these statements.
    const run: RunSql = (text) => runOutside(() => this.#run(text))
    if (this.#alias === undefined) {
      const [[written] = []] = await run('SELECT pg_catalog.txid_current_if_assigned()')
      if (written === null) return runOutside(() => this.commit())
    }
    const database = await this.#branches.database()
    await database.ready()
    const branch = await resource.register(xid, this.#alias)
    const prepare = (): Promise<boolean> =>
      this.#pipeline !== undefined && 'prepareAtOnce' in database
        ? database.prepareAtOnce(this.#pipeline, branch)
        : database.prepare(run, branch)
    return resource.prepare(branch, {
      prepare: async () => (this.#hasEnded = await prepare()),
      // If this fails, the engine's own rollback fails too, and the engine closes the connection.
      discard: () => runOutside(() => this.rollback()).catch(() => {}),
    })
  }
}
