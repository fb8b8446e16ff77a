/**
 * Runs the claim of a barrier and one statement in a single round trip of `pg`. PostgreSQL treats
 * everything before a Sync as one transaction, and skips the statement if the claim fails.
 *
 *     → Parse Bind Execute (the claim)  Parse Bind Describe Execute (the statement)  Sync
 *
 * A busy connection prepares the claim, if its policy allows that. The statement is never
 * prepared, because its parameters would keep their types after a migration.
 */
import { preparePolicyOf } from '@settee/kit/internal'
import type { SqlStatement } from './rule.ts'
import { hasCode } from './table.ts'

interface PgConnection {
  readonly stream: { cork?(): void; uncork(): void; destroy(): void }
  parse(message: { text: string; name: string }): void
  close(message: { type: 'S'; name: string }): void
  bind(message: object): void
  execute(message: object): void
  prependOnceListener(event: 'readyForQuery', listener: (message: { status: string }) => void): void
}

interface Progress {
  isClaimed: boolean
  /**
   * The Sync commits nothing if an earlier user has returned the connection to the pool with an
   * open transaction.
   */
  isInTransaction: boolean
}

interface PgQuery {
  callback: (error: unknown) => void
  /** Read by AT mode, which fails the query with it if it has to record or check the statement. */
  refusalToIntercept?: Error
  requiresPreparation(): boolean
  submit(connection: PgConnection): unknown
  handleCommandComplete(...args: unknown[]): void
  handleError(error: unknown, connection: unknown): void
}

/** The members of a JavaScript Client of pg 8. Other clients, such as a sharded one, lack them. */
interface PgClient {
  readonly connection?: Partial<PgConnection>
  readonly pipeline?: boolean
  readonly constructor: { readonly Query?: new (config: object) => PgQuery }
  query(query: PgQuery | string): unknown
}

/** These cannot end the transaction, or leave it open. */
const pipelinedVerbs = /^\s*(?:INSERT|UPDATE|DELETE|MERGE|WITH|SELECT)\b/i
/** SQLSTATE codes of a claim that has failed on a usable connection. */
const uniqueViolation = '23505'
const undefinedTable = '42P01'
const undefinedStatement = '26000'
const intercepted = new Error('AT mode must see this statement by itself')

/** It fails if the key has any record. */
const claimSql =
  'INSERT INTO settee_barrier (id, name, attempt, created_at) VALUES ($1, $2, $3, now())'
const claimsBeforePreparing = 16

interface ClaimStatement {
  useCount: number
  /** Empty while the claim is not prepared. */
  name: string
  isParsed: boolean
}

const claimStatements = new WeakMap<PgClient, ClaimStatement>()

/** Never behind a pooler: after a DISCARD ALL, PgBouncer would end the connection at the next claim. */
async function mayPrepare(client: PgClient): Promise<boolean> {
  const policy = preparePolicyOf(client)
  if (policy.setting === false) return false
  if (policy.isDirect === undefined) {
    const result = await client.query('SELECT pg_catalog.pg_backend_pid() AS pid')
    policy.setBackendPid(Number((result as { rows: { pid?: unknown }[] }).rows[0]?.pid))
  }
  return policy.isDirect === true
}

/**
 * @param claim the values of the barrier's record.
 * @returns false if nothing has changed, and the caller must use a transaction instead.
 */
export async function claimAndRun(
  anyClient: object,
  claim: readonly string[],
  { sql, values = [] }: SqlStatement,
): Promise<boolean> {
  const client = anyClient as PgClient
  const { Query } = client.constructor
  const canPipeline = client.connection?.stream?.cork !== undefined && client.pipeline !== true
  if (Query === undefined || !canPipeline || !pipelinedVerbs.test(sql)) return false
  const query = new Query({ text: sql, values, queryMode: 'extended' })
  if (!query.requiresPreparation()) return false
  query.refusalToIntercept = intercepted
  const statement = claimStatements.get(client) ?? { useCount: 0, name: '', isParsed: false }
  claimStatements.set(client, statement)
  if (++statement.useCount === claimsBeforePreparing && (await mayPrepare(client)))
    statement.name = 'settee_barrier_claim'
  const progress = sendClaimFirst(query, statement, claim)
  try {
    await new Promise<void>((resolve, reject) => {
      query.callback = (error) => (error ? reject(error as Error) : resolve())
      client.query(query)
    })
  } catch (error) {
    if (error === intercepted) return false
    if (!progress.isClaimed && !hasCode(error, uniqueViolation)) claimStatements.delete(client)
    if (progress.isClaimed || !hasCode(error, uniqueViolation, undefinedTable, undefinedStatement))
      throw error
    // The driver reports the error before it knows whether a transaction is open.
    await client.query('ROLLBACK')
    return false
  }
  if (progress.isInTransaction) await client.query('COMMIT')
  return true
}

function sendClaimFirst(
  query: PgQuery,
  statement: ClaimStatement,
  values: readonly string[],
): Progress {
  const progress = { isClaimed: false, isInTransaction: false }
  const { name, isParsed } = statement
  const submit = query.submit.bind(query)
  const handleError = query.handleError.bind(query)
  const handleCommandComplete = query.handleCommandComplete.bind(query)
  let hasFailed = false
  query.handleError = (error, connection) => {
    hasFailed = true
    handleError(error, connection)
  }
  query.handleCommandComplete = (...args) => {
    if (progress.isClaimed) handleCommandComplete(...args)
    progress.isClaimed = true
    statement.isParsed = name !== ''
  }
  query.submit = (connection) => {
    const { stream } = connection
    let isComplete = false
    connection.prependOnceListener('readyForQuery', ({ status }) => {
      progress.isInTransaction = status !== 'I'
    })
    stream.cork!()
    try {
      if (!isParsed && name !== '') connection.close({ type: 'S', name })
      if (!isParsed) connection.parse({ text: claimSql, name })
      connection.bind({ statement: name, values })
      connection.execute({})
      const error = submit(connection)
      isComplete = !error && !hasFailed
      return error
    } finally {
      // If the driver cannot encode a value, it sends only a Sync, which would commit the claim.
      if (isComplete) stream.uncork()
      else stream.destroy()
    }
  }
  return progress
}
