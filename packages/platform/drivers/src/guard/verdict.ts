/**
 * Decides about a statement in the context of its caller. A write is refused if the global
 * transaction could not undo it, or if it would commit without the record of a barrier.
 */
import { currentPart, tolerateRefusal, type RequestContext } from '@settee/kit/internal'
import { branchError } from '../errors.ts'
import { refuse } from '../refuse.ts'
import { scopeOf, type BarrierScope } from './barrier-scope.ts'
import { roleOf } from './handles.ts'
import { endsTransaction, isWrite, type SqlDialect } from './write-statement.ts'

/** A statement that is about to be sent. */
export interface Statement {
  readonly driver: string
  readonly dialect: SqlDialect
  readonly handle: object
  /** Undefined if the driver does not expose the name. */
  readonly database: string | undefined
  /** Undefined if the text is not known, which counts as a write. */
  readonly text: string | undefined
}

const barrierTable = /\b(?:settee_barrier|tcc_fence_log)\b/

/** Whether a write in this context must be undone if a global transaction rolls back. */
export function isInTransaction(context: RoutedContext): boolean {
  const { xid } = context
  return xid !== undefined && xid !== context.tccTryXid && xid !== context[routedXid]
}

const routedXid: unique symbol = Symbol.for('settee.routedXid')
type RoutedContext = RequestContext & { readonly [routedXid]?: string | undefined }

/** The context in which a sharded pool works. It makes a branch of each shard, wrapped or not. */
export function toRoutedContext(context: RequestContext): RequestContext {
  return { ...context, [routedXid]: context.xid } as RoutedContext
}

/** Records the connection of a barrier, if the statement is its claim. */
export function noteClaim(scope: BarrierScope, statement: Statement, receiver: object): void {
  if (scope.connection !== undefined || scope.isOpen || scope.hasFailed) return
  if (barrierTable.test(statement.text ?? '')) scope.connection = { ...statement, receiver }
}

/** Returns the error for a statement that must not be sent. */
export function findRefusal(context: RequestContext, statement: Statement): Error | undefined {
  const { handle, text, dialect } = statement
  const role = roleOf(handle)
  const escapesTransaction =
    role === undefined && isInTransaction(context) && !hasJoined(context, statement)
  const innermost = scopeOf(context)
  const scope = findScopeOnDatabase(innermost, statement)
  const isOwnConnection = scope?.connection?.handle === handle
  if (isOwnConnection && scope === innermost && scope!.isOpen && endsTransaction(text, dialect))
    return scope!.noteRefusal(endsBarrierError())
  const escapesBarrier = isOwnConnection
    ? scope!.abort !== undefined || scope!.hasFailed
    : scope !== undefined && role !== 'outside'
  if (!escapesTransaction && !escapesBarrier) return undefined
  if (text !== undefined && !isWrite(text, dialect)) return undefined
  if (!escapesBarrier) return unwrappedError(context, statement)
  return barrierError(scope!, isOwnConnection)
}

/** The xid that the open local transaction of a connection has passed to the database proxy. */
const joinedXids = new WeakMap<object, string | undefined>()
const joinCall = /\bselect\s+settee_join\s*\(/i
const transactionEnd =
  /(?:^|;)\s*(?:commit|end|abort|begin|start|rollback(?!\s+(?:\w+\s+)?to\b))\b/i

/** Whether the proxy undoes the statement. Also follows the joins of the connection. */
function hasJoined({ xid }: RequestContext, { handle, text = '' }: Statement): boolean {
  if (joinCall.test(text)) joinedXids.set(handle, xid)
  if (joinedXids.get(handle) !== xid) return false
  if (transactionEnd.test(text.slice(Math.max(text.search(joinCall), 0)))) joinedXids.delete(handle)
  return true
}

/**
 * Finds the innermost barrier that may be on the statement's database. Only names are compared,
 * because one server can have many addresses.
 */
function findScopeOnDatabase(
  innermost: BarrierScope | undefined,
  { handle, dialect, database }: Statement,
): BarrierScope | undefined {
  for (let scope = innermost; scope !== undefined; scope = scope.outer) {
    const own = scope.connection
    const isCovering = scope.isOpen || scope.hasFailed
    if (own?.handle === handle && (isCovering || scope === innermost)) return scope
    if (!isCovering || own?.dialect !== dialect) continue
    if (!database || !own.database || database === own.database) return scope
  }
  return undefined
}

function unwrappedError(context: RequestContext, { driver }: Statement): Error {
  const wrap =
    driver === 'node:sqlite'
      ? 'write through the pool that at() returns'
      : 'pass the pool to at(), or the driver of an ORM to atDriver()'
  const error = refuse(
    `a write through an unwrapped pool or connection of "${driver}"`,
    'a rollback could not undo it',
    `${wrap}. If the write must outlast a rollback, send it in tx.outside(), or declare the pool ` +
      'once with outsideTransactions(pool)',
  )
  // Work that has only inherited the context, such as a library's timer, must not end the process.
  return (
    currentPart(context)?.scope.noteRefusal('a write through an unwrapped pool', error) ?? error
  )
}

function endsBarrierError(): Error {
  return branchError(
    'SETTEE_TX_UNSUPPORTED_SQL',
    'a statement inside a barrier was refused: it begins or ends a transaction, so half of the ' +
      'work could commit; remove BEGIN, COMMIT and ROLLBACK, because the barrier sends them, or use ' +
      'a SAVEPOINT. On MySQL, also move schema changes and LOCK TABLES out of the barrier',
  )
}

function barrierError(scope: BarrierScope, isOwnConnection: boolean): Error {
  if (scope.hasFailed) {
    const message =
      'a write was refused, because the barrier whose function began it has failed, and a retry ' +
      'would repeat it; to write after the failure, catch the error outside the barrier'
    return tolerateRefusal(branchError('SETTEE_TX_UNSUPPORTED_SQL', message))
  }
  if (isOwnConnection) return scope.createAbortError(scope.abort!.cause)
  return branchError(
    'SETTEE_TX_UNSUPPORTED_SQL',
    'a write inside a barrier was refused: it uses another connection or transaction than the ' +
      "barrier's record, so a retry would repeat it; send it through the argument of the " +
      "barrier's function. If it may be repeated, as in a log, use a pool that is declared with " +
      'outsideTransactions(pool)',
  )
}
