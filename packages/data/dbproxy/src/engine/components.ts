/**
 * The interfaces through which the engine uses shards (../shards), ids (../ids) and moves
 * (../move).
 */
import type { ReplicaStatus } from '../api.ts'
import type { IdKind } from '../core/rules.ts'
import type { Cell, Ending, Pipeline, Server } from './ports.ts'

/** Runs an SQL text on the connection that has the transaction. */
export type RunSql = (text: string) => Promise<readonly (readonly Cell[])[]>

/** A local transaction on one shard. Exactly one of its methods ends it, but `rollback` may follow a failure. */
export interface LocalTransaction extends Ending {
  /**
   * Registers the transaction as a branch of `xid` and prepares it. The coordinator then commits or
   * rolls back the branch, and the connection can be reused.
   */
  prepare(xid: string): Promise<void>
}

export interface Shard {
  readonly name: string
  /**
   * The server that is currently believed to accept writes. After a failover, this is a different
   * object.
   */
  readonly primary: Server
  /**
   * Resolves when `primary` has been detected for the first time, or immediately if there are no
   * replicas.
   */
  ready(): Promise<void>
  readonly hasReplicas: boolean
  /** The primary and its replicas as of the last check. Empty without replicas. */
  servers(): readonly ReplicaStatus[]
  /**
   * Returns a replica that has replayed everything committed before this call, or undefined if no
   * replica catches up within `replicaWaitMs`. Never rejects.
   */
  findReplica(): Promise<Server | undefined>
  /**
   * Reports that a request to the server failed, so that the server is checked again immediately.
   */
  suspect(server: Server): void
  /**
   * Begins a local transaction that can be prepared later. Does not contact the coordinator.
   * @param begin PostgreSQL: the client's own BEGIN statement. In MySQL, an earlier SET TRANSACTION
   *   supplies the isolation level and access mode.
   * @param pipeline if given, the statement that begins the transaction is only deferred on it.
   */
  begin(run: RunSql, begin: string, pipeline?: Pipeline): Promise<LocalTransaction>
  close(): Promise<void>
}

export interface Ids {
  /** Reads the highest id of the table, before a transaction locks the table. */
  open(table: string, column: string): Promise<void>
  /**
   * Returns consecutive ids as decimal strings (up to 4,096 for snowflake ids), or ascending UUIDs.
   * @throws SETTEE_DBPROXY_NO_ID.
   */
  take(kind: IdKind, table: string, column: string, count: number): Promise<readonly string[]>
  /**
   * Resolves when it is certain that no process will generate these ids. With `andBelow`, all lower
   * ids are excluded too.
   * @throws SETTEE_DBPROXY_NO_ID.
   */
  exclude(table: string, column: string, ids: readonly bigint[], andBelow: boolean): Promise<void>
  close(): Promise<void>
}

/**
 * `from`: the moving tables are on the shards that `from` in their rules names. `to`: they are on
 * the new shards.
 */
export type Side = 'from' | 'to'

export interface MoveWatch {
  /**
   * Returns the side on which a statement that begins now finds the moving tables. Undefined during
   * a switch, and when the cached state has expired.
   * @param hasUsedTables whether the transaction has already used these tables. Such a transaction
   *   may continue during a switch, because the switch waits for it.
   */
  side(hasUsedTables: boolean): Side | undefined
  /**
   * Resolves when it is worth calling `side` again.
   * @throws SETTEE_DBPROXY_MOVING after several seconds.
   */
  wait(hasUsedTables?: boolean): Promise<void>
  close(): Promise<void>
}
