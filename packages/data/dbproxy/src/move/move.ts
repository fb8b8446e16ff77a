/**
 * Moves tables while the application uses them. Exactly one side accepts writes and logs their
 * keys. Moving back is the same procedure. A move can be killed at any point and run again.
 *
 *     install ─► copy ─► replay ─► compare ─► replay ─► switch
 *
 *     switch:  pause ─► wait one lease ─► fence old ─► replay ─► side := new ─► open new ─► resume
 */
import { countRange, messageOf, numberOptions, retry, sizeRange } from '@settee/kit/internal'
import { isSetteeError, sleep, systemClock } from '@settee/kit/internal'
import { Catalog } from '../engine/catalog.ts'
import type { Side } from '../engine/components.ts'
import { badOption } from '../errors.ts'
import { mysqlDialect } from '../mysql/dialect.ts'
import { postgresDialect } from '../postgres/dialect.ts'
import { Copier } from './copier.ts'
import { logTableOf, type MoveDialect } from './dialect.ts'
import { MoveConnections, endPause, setFences, mapSettled } from './fence.ts'
import { mysqlMoves } from './mysql.ts'
import { postgresMoves } from './postgres.ts'
import { describeMove, hasCode, leaseMs, moveFailed, otherSide } from './state.ts'
import { readState, shardsOf, writeState } from './state.ts'
import type { Move, MoveState, MoveTarget } from './state.ts'
import { closeShardTable } from '../shards/private-tables.ts'
import { moveDdl } from './ddl.ts'
import {
  checkSupportingTables,
  checkEmpty,
  checkShardTables,
  describeShardTables,
  findUndoable,
} from './tables.ts'
import {
  install,
  describeDefinition,
  recordPlacements,
  uninstall,
  type ShardTable,
} from './tables.ts'

export interface MoverOptions extends MoveTarget {
  /** Called with a progress message for each step. */
  readonly onProgress?: (message: string) => void
  /** Stops the move between two batches. The tables remain in service. */
  readonly signal?: AbortSignal
  /** The number of keys per batch. Default 500. */
  readonly batchRows?: number
  /**
   * The maximum size of the rows in memory, in bytes, unless a single row is larger. Default 1 MiB.
   */
  readonly batchBytes?: number
  /**
   * The maximum number of attempts at a step that another mover or a long transaction blocks.
   * Default 10.
   */
  readonly maxAttempts?: number
}

export interface MoveResult {
  /** The side on which the tables are now. */
  readonly side: Side
  /** The number of rows that the initial copy wrote. */
  readonly copied: number
  /** The number of logged changes that were replayed. */
  readonly replayed: number
  /** The number of keys that were compared, on both sides together. */
  readonly compared: number
  /** How long the switch paused statements. 0 if the tables were already on the requested side. */
  readonly pauseMs: number
}

export interface MoveStatus {
  readonly tables: readonly string[]
  readonly side: Side
  readonly stage: MoveState['stage'] | 'declared'
  /** The number of logged changes that the other side lacks. */
  readonly backlog: number
}

const limitTable = {
  batchRows: [500, { ...countRange, max: 5000 }],
  batchBytes: [2 ** 20, sizeRange],
  maxAttempts: [10, countRange],
} as const

/** Lock timeouts and deadlocks. */
const lockErrors = ['55P03', '40P01', 1205, 1213]
/** A replay round that takes at most this long is short enough to run during the pause. */
const shortRoundMs = 200
const maxRounds = 100
/**
 * If a replay round during the pause has more batches, as after a large transaction, the pause is
 * aborted.
 */
const maxBatchesInPause = 20
/**
 * If a mover hangs this long during a pause, the servers close its connections, which releases its
 * locks.
 */
const idleTimeoutSeconds = 10

/**
 * Moves all tables whose rule has `from`: `forward` to the shards of the rule, `back` to the shards
 * of `from`.
 * @throws SETTEE_DBPROXY_BAD_RULES, SETTEE_DBPROXY_SCHEMA_DIFFERS, SETTEE_DBPROXY_MOVE_FAILED. The
 *   tables stay in service.
 */
export function moveTables(
  options: MoverOptions & { readonly direction: 'forward' | 'back' },
): Promise<MoveResult> {
  return withMover(options, (mover) => mover.moveTo(options.direction === 'back' ? 'from' : 'to'))
}

/**
 * Finishes a move and leaves the tables on the current side. If that is the old side, the move is
 * abandoned. This cannot be undone.
 * @throws SETTEE_DBPROXY_MOVE_FAILED
 */
export function finishMove(options: MoverOptions): Promise<{ readonly side: Side }> {
  return withMover(options, (mover) => mover.finish())
}

/** Reads the status of a move. It changes nothing, and may be called while a mover runs. */
export async function moveStatus(target: MoveTarget): Promise<MoveStatus> {
  const move = declaredMove(target)
  const runQuery = async (index: number, text: string) => {
    await move.shards[index]!.ready()
    return move.shards[index]!.primary.runQuery(text)
  }
  const { side = 'from', stage = 'declared' } =
    (await readState(move, (sql) => runQuery(0, sql))) ?? {}
  let backlog = 0
  const hasLogs = stage === 'copying' || stage === 'copied' || stage === 'paused'
  for (const table of hasLogs ? move.tables : []) {
    for (const index of table[side].shards) {
      backlog += Number(
        (await runQuery(index, `SELECT COUNT(*) FROM ${logTableOf(table.tableHash)}`))[0]![0],
      )
    }
  }
  return { tables: move.rules.moving, side, stage, backlog }
}

function declaredMove(target: MoveTarget): Move {
  if (target.rules.moving.length > 0) return describeMove(target)
  throw badOption('no table rule has "from"; add it to declare where the rows are before the move')
}

async function withMover<Result>(options: MoverOptions, work: (mover: Mover) => Promise<Result>) {
  const move = declaredMove(options)
  using connections = new MoveConnections(move)
  try {
    return await work(new Mover(move, connections, options))
  } catch (error) {
    if (isSetteeError(error)) throw error
    throw moveFailed(`the move has stopped and can be run again: ${messageOf(error)}`, error)
  }
}

/** A condition that blocks a step, and may have cleared at the next attempt. */
class BlockedError extends Error {}

class Mover {
  readonly #move: Move
  readonly #connections: MoveConnections
  readonly #sql: MoveDialect
  readonly #limits: Readonly<Record<keyof typeof limitTable, number>>
  readonly #signal: AbortSignal | undefined
  readonly #onProgress: (message: string) => void
  readonly #indexes: readonly number[]
  readonly #copiers: Copier[] = []
  #replayed = 0

  constructor(move: Move, connections: MoveConnections, options: MoverOptions) {
    this.#move = move
    this.#connections = connections
    this.#sql = move.dialect === 'postgres' ? postgresMoves : mysqlMoves
    this.#limits = numberOptions('', options, limitTable, badOption)
    this.#signal = options.signal
    this.#onProgress = options.onProgress ?? (() => {})
    this.#indexes = [...new Set([0, ...shardsOf(move, 'from', 'to')])]
  }

  async moveTo(targetSide: Side): Promise<MoveResult> {
    const state = await this.#begin()
    const side = state?.side ?? 'from'
    if (side === targetSide) {
      this.#onProgress(`the tables are already on ${this.#formatShardNames(side)}`)
      return { side, copied: 0, replayed: 0, compared: 0, pauseMs: 0 }
    }
    if (state?.stage === 'finished' && side === 'to') {
      throw moveFailed(
        'this move is finished; to move the tables back, declare a new move in the opposite direction',
      )
    }
    const shardTables = await describeShardTables(this.#move, this.#connections, this.#sql)
    checkShardTables(this.#move, shardTables)
    await checkSupportingTables(this.#move, this.#connections, this.#sql, targetSide)
    for (const table of this.#move.tables) {
      this.#copiers.push(
        await this.#openCopier(
          shardTables.find((one) => one.table === table)!,
          targetSide,
        ),
      )
    }
    await this.#install(shardTables, side, state?.stage !== 'copying' && state?.stage !== 'copied')

    let copied = 0
    if (state?.stage !== 'copied') {
      this.#onProgress(`copying to ${this.#formatShardNames(targetSide)}`)
      for (const copier of this.#copiers) copied += (await copier.scan('source')).changed
      await this.#writeState({ side, stage: 'copied' })
    }
    this.#onProgress('replaying changes')
    await this.#catchUp()
    this.#onProgress('comparing')
    let compared = 0
    for (const copier of this.#copiers) {
      compared += (await copier.scan('target')).seen + (await copier.scan('source')).seen
    }
    await recordPlacements(this.#move, targetSide, true)
    const pauseMs = await this.#withRetries('the switch', async () => {
      await this.#checkUnchanged(shardTables)
      await this.#checkNoPendingUndo(shardTables.filter((shardTable) => shardTable.side === side))
      await this.#catchUp()
      return this.#switch(side, shardTables)
    })
    this.#onProgress(
      `the tables are on ${this.#formatShardNames(targetSide)}, after a pause of ${pauseMs} ms`,
    )
    return { side: targetSide, copied, replayed: this.#replayed, compared, pauseMs }
  }

  async finish(): Promise<{ side: Side }> {
    const state = await this.#begin()
    if (state === undefined) throw moveFailed('no move has been started with these rules')
    const { side } = state
    await this.#writeState({ side, stage: 'finished' })
    await recordPlacements(this.#move, side, false)
    for (const shardTable of await describeShardTables(this.#move, this.#connections, this.#sql)) {
      const { run, definition, table, name } = shardTable
      if (definition === undefined) continue
      await this.#withRetries(`removing the triggers of ${name}`, () =>
        shardTable.side === side
          ? uninstall(this.#sql, shardTable)
          : this.#sql.remove(run, definition, table.tableHash, true),
      )
      if (shardTable.side === side) continue
      this.#onProgress(
        `${name} is no longer used: TRUNCATE it, or DROP it and ${logTableOf(table.tableHash)}`,
      )
    }
    this.#onProgress(
      side === 'to'
        ? 'finished: you can remove "from" from the rules'
        : 'abandoned: you can restore the rule in "from"',
    )
    return { side }
  }

  async #begin(): Promise<MoveState | undefined> {
    const [move, connections] = [this.#move, this.#connections]
    const lock = async (): Promise<void> => {
      if (await connections.lock(this.#indexes)) return
      throw moveFailed('another process is already running a move')
    }
    await this.#retry(lock, (error) => isSetteeError(error, 'SETTEE_DBPROXY_MOVE_FAILED'))
    await mapSettled(this.#indexes, (index) => this.#sql.prepare(connections.on(index)))
    await connections.on(0)(moveDdl(this.#sql.tableOptions))
    if (move.dialect === 'postgres') await closeShardTable('settee_move', connections.on(0))
    const otherMoves = await connections.on(0)(
      `SELECT id ${this.#otherMoves} AND stage <> 'finished'`,
    )
    if (otherMoves.length > 0) {
      throw moveFailed(
        'a move with different rules is in progress; finish it first, using those rules',
      )
    }
    await endPause(move, connections)
    return readState(move, connections.on(0))
  }

  get #otherMoves(): string {
    return `FROM settee_move WHERE owner = '${this.#move.owner}' AND id <> '${this.#move.id}'`
  }

  async #openCopier({ table, definition, run }: ShardTable, targetSide: Side): Promise<Copier> {
    const { dialect, rules, shards } = this.#move
    // Reads the table as the engine will, so that a table that the engine would refuse is refused
    // before the move.
    const grammar = dialect === 'postgres' ? postgresDialect : mysqlDialect
    const facts = await new Catalog(grammar, rules, shards, systemClock).readTable(
      table[targetSide],
      run,
    )
    return new Copier({
      ...this.#limits,
      sql: this.#sql,
      connections: this.#connections,
      signal: this.#signal,
      shardNames: rules.shards,
      definition: definition!,
      tableHash: table.tableHash,
      source: table[otherSide(targetSide)],
      target: table[targetSide],
      hasLooseCollation: facts!.hasLooseKeyCollation,
    })
  }

  async #install(shardTables: readonly ShardTable[], side: Side, isNew: boolean): Promise<void> {
    const targets = shardTables.filter((shardTable) => shardTable.side !== side)
    if (isNew) {
      // The targets are checked for rows before fencing, so that a table in use is not fenced by
      // mistake. They are checked again afterwards.
      await checkEmpty(targets)
      await this.#writeState({ side, stage: 'installing' })
    }
    for (const shardTable of shardTables.filter(
      ({ definition }) => isNew || !definition!.hasAllTriggers,
    )) {
      this.#onProgress(`installing triggers for ${shardTable.name}`)
      await this.#withRetries(`installing triggers for ${shardTable.name}`, () =>
        install(this.#sql, shardTable, shardTable.side === side),
      )
    }
    if (!isNew) return
    await checkEmpty(targets)
    await this.#writeState({ side, stage: 'copying' })
  }

  async #checkUnchanged(originalTables: readonly ShardTable[]): Promise<void> {
    const shardTables = await describeShardTables(this.#move, this.#connections, this.#sql)
    checkShardTables(this.#move, shardTables)
    for (const [at, { definition, name }] of shardTables.entries()) {
      const isSame =
        describeDefinition(definition!).join() ===
        describeDefinition(originalTables[at]!.definition!).join()
      if (!isSame || !definition!.hasAllTriggers) {
        throw moveFailed(`${name} was altered during the move; run the move again`)
      }
    }
  }

  async #checkNoPendingUndo(sources: readonly ShardTable[]): Promise<void> {
    for (const shardTable of sources) {
      const xid = await findUndoable(this.#sql, shardTable)
      if (xid === undefined) continue
      throw new BlockedError(
        `AT mode may still roll back the changes of the transaction ${xid} to ${shardTable.name}`,
      )
    }
  }

  /**
   * Replays all logs once.
   * @returns the number of entries.
   */
  async #replay(maxCount = Infinity): Promise<number> {
    let count = 0
    for (const copier of this.#copiers) {
      copier.conflict = undefined
      count += await copier.replay(maxCount - count)
    }
    this.#replayed += count
    return count
  }

  async #replayInPause(): Promise<void> {
    const maxCount = maxBatchesInPause * this.#limits.batchRows
    if ((await this.#replay(maxCount)) <= maxCount) return
    throw new BlockedError(
      `more than ${maxCount} changes would have to be replayed during the pause`,
    )
  }

  async #catchUp(): Promise<void> {
    for (let round = 0; round < maxRounds; round++) {
      const startedAt = systemClock.monotonic()
      const count = await this.#replay()
      const isShort = systemClock.monotonic() - startedAt <= shortRoundMs
      if (isShort || count <= this.#limits.batchRows) return
    }
    this.#checkConflicts()
    throw moveFailed(
      'rows change faster than they can be copied; run the move when there are fewer writes',
    )
  }

  #checkConflicts(): void {
    const conflict = this.#copiers.find((copier) => copier.conflict !== undefined)?.conflict
    if (conflict === undefined) return
    throw moveFailed(
      `rows conflict with each other on a target shard: ${messageOf(conflict)}`,
      conflict,
    )
  }

  /** @returns the length of the pause in ms. */
  async #switch(side: Side, shardTables: readonly ShardTable[]): Promise<number> {
    const [move, connections, sql] = [this.#move, this.#connections, this.#sql]
    const limitIdleTime = (seconds?: number) =>
      mapSettled(this.#indexes, (index) => connections.on(index)(sql.limitIdleTime(seconds)))
    const sources = shardTables.filter((shardTable) => shardTable.side === side)
    await limitIdleTime(idleTimeoutSeconds)
    const startedAt = systemClock.monotonic()
    try {
      await this.#writeState({ side, stage: 'paused' })
      this.#onProgress('switching: new statements wait')
      // Waits slightly longer than the lease, because clocks run at different rates.
      await mapSettled([sleep(leaseMs + 10), this.#replayInPause()], (work) => work)
      await setFences(move, connections, side, false)
      for (const { run, table } of sources) await sql.awaitEntries(run, logTableOf(table.tableHash))
      this.#onProgress('switching: the source shards are fenced')
      // The first round removes all stale copies, so a row that the second round cannot insert is a
      // real conflict.
      await this.#replayInPause()
      await this.#replayInPause()
      this.#checkConflicts()
      for (const { run, table, definition } of shardTables.filter(
        (shardTable) => shardTable.side !== side,
      )) {
        const runs = sources.filter((source) => source.table === table).map((one) => one.run)
        await sql.carryCounters(runs, run, definition!)
      }
      // Delete the state of earlier moves. The same move may be declared again later, and must not
      // be considered finished then.
      await connections.on(0)(`DELETE ${this.#otherMoves}`)
      await this.#writeState({ side: otherSide(side), stage: 'paused' })
      this.#onProgress('switching: the target shards are selected')
    } finally {
      // If this fails too, the connections close, and the application's processes end the pause.
      await this.#withRetries('the end of the pause', () => endPause(move, connections))
      await limitIdleTime()
    }
    return Math.round(systemClock.monotonic() - startedAt)
  }

  /** Retries a step that a lock or another temporary condition blocks. */
  #withRetries<Result>(stepName: string, work: () => Promise<Result>): Promise<Result> {
    const blockerOf = (error: unknown): string | undefined => {
      if (hasCode(error, lockErrors)) return `an open or prepared transaction blocks ${stepName}`
      return error instanceof BlockedError ? error.message : undefined
    }
    const shouldRetry = (error: unknown): boolean => {
      const blocker = blockerOf(error)
      if (blocker !== undefined) this.#onProgress(`${blocker}; trying again`)
      return blocker !== undefined
    }
    return this.#retry(work, shouldRetry).catch((error: unknown) => {
      const blocker = blockerOf(error)
      if (blocker === undefined) throw error
      throw moveFailed(`${blocker}; run the command again when that is no longer the case`, error)
    })
  }

  /** The first attempt ignores the signal, because a stopped mover must still end its pause. */
  #retry<Result>(
    work: () => Promise<Result>,
    shouldRetry: (error: unknown) => boolean,
  ): Promise<Result> {
    const attempt = (number: number): Promise<Result> => {
      if (number > 1) this.#signal?.throwIfAborted()
      return work()
    }
    const { maxAttempts } = this.#limits
    return retry(attempt, { backoff: { minMs: 200, maxMs: 3000 }, maxAttempts, shouldRetry })
  }

  #writeState(state: MoveState): Promise<void> {
    return writeState(this.#move, this.#connections.on(0), state)
  }

  #formatShardNames(side: Side): string {
    return shardsOf(this.#move, side)
      .map((index) => this.#move.rules.shards[index])
      .join(', ')
  }
}
