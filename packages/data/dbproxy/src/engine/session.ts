/**
 * A session is what a client sees as one connection. This file holds its transaction and settings,
 * and runs the statements that change them. statements.ts handles all other statements.
 */
import { currentContext, isSetteeError } from '@settee/kit/internal'
import type { Context } from '../core/context.ts'
import type { Control, Outline, Setting } from '../core/outline.ts'
import { anyShard } from '../core/routing.ts'
import { checkStatementLimits, explainStackOverflow } from '../core/statement-limits.ts'
import { dbproxyError, refuse, rolledBack } from '../errors.ts'
import type { ParseResult } from './dialect.ts'
import type { EngineContext } from './engine-context.ts'
import { mentionsLevel } from './isolation.ts'
import { acceptsForwarded, runQuery, endsTransaction, Links, type HeldLink } from './links.ts'
import type { Finding } from './options.ts'
import type { Side } from './components.ts'
import type { Call, Frontend, Link, Reader, Session, Statement, Summary } from './ports.ts'
import { completedReader } from './read-shards.ts'
import { releaseLocks } from './release-locks.ts'
import { noRowLimitSql, readRowLimit, rowLimitSql, setRowLimit } from './row-limit.ts'
import { runSettingOnLink, readsSystemVariable } from './run-setting.ts'
import { mayUseTable, type Access, type CachedRoute, type Traits } from './route-cache.ts'
import type { AnyOutcome, SessionControl } from './session-context.ts'
import { findSharded, runStatement, shardToDescribe } from './statements.ts'
import { ObservedStatement } from './statistics.ts'
import { asksForSnapshot, Transaction, type BeginOptions, type ReplayStep } from './transaction.ts'

const noRows: Access = { isWrite: false, isPlainRead: false, reads: 'no rows' }
const commands = { savepoint: 'SAVEPOINT', release: 'RELEASE', back: 'ROLLBACK' } as const

export class ShardedSession implements Session<unknown, unknown, unknown, Link> {
  #state: SessionState

  constructor(engine: EngineContext, frontend: Frontend<Link>) {
    this.#state = new SessionState(engine, frontend)
  }

  route(text: string, values: readonly unknown[]): Link | undefined {
    return this.#state.route(text, values)
  }

  async run(call: Call<unknown>): Promise<AnyOutcome> {
    const state = this.#state
    const fail = (cause: unknown): never => {
      const error = explainStackOverflow(cause)
      state.fail(error)
      throw error
    }
    await state.ending
    state.observe(call.text)
    const outcome = await runStatement(state, call).catch(fail)
    if (outcome.kind === 'pass' && state.rowLimit !== undefined) {
      const heldLink = state.links.all.find(({ link }) => link === outcome.link)!
      await setRowLimit(heldLink, state.rowLimit).catch(fail)
    }
    // A wire frontend does not report when a forwarded statement ends.
    if (outcome.kind === 'pass' && state.frontend.isIntercepted === undefined) state.endObserved()
    if (outcome.kind !== 'read') return outcome
    return { kind: 'read', reader: new WatchedReader(outcome.reader, state, fail) }
  }

  async linkToDescribe(text: string): Promise<Link> {
    const state = this.#state
    await state.ending
    const { dialect, limits } = state.engine
    checkStatementLimits(text, dialect.name, '', limits)
    return (await state.links.primary(shardToDescribe(state, text))).link
  }

  async linkToFirst(): Promise<Link> {
    const state = this.#state
    await state.ending
    state.checkUsable()
    return (await state.acquire(0, noRows)).link
  }

  async namesShardedTable(text: string): Promise<boolean> {
    const state = this.#state
    state.checkUsable()
    await state.loadDefinitions()
    return findSharded(state, text) !== undefined
  }

  fail(error: unknown): void {
    this.#state.fail(error)
  }

  finish(): void {
    this.#state.endObserved()
  }

  get status(): 'I' | 'T' | 'E' {
    const { transaction } = this.#state
    return transaction === undefined ? 'I' : transaction.isFailed ? 'E' : 'T'
  }

  get isAutocommit(): boolean {
    return this.#state.isAutocommit
  }

  get usesOtherDatabase(): boolean {
    return this.#state.usesOtherDatabase
  }

  beginImplicit(): void {
    if (this.#state.transaction === undefined) this.#state.begin({})
  }

  async endImplicit(): Promise<void> {
    const { transaction } = this.#state
    if (transaction?.isImplicit === true) await this.#state.end(!transaction.isFailed)
  }

  get links(): readonly Link[] {
    return this.#state.links.all.map(({ link }) => link)
  }

  /**
   * Replaces the session's state. Work that is still in progress keeps the old state, whose
   * connections are closed.
   */
  reset(): void {
    const { engine, frontend, links } = this.#state
    this.#state.endObserved()
    links.close()
    this.#state = new SessionState(engine, frontend)
  }
}

/** A reader that reports an error to the session after the connections have been released. */
class WatchedReader implements Reader<unknown> {
  readonly head: unknown
  readonly #reader: Reader<unknown>
  readonly #state: SessionState
  readonly #fail: (error: unknown) => never

  constructor(reader: Reader<unknown>, state: SessionState, fail: (error: unknown) => never) {
    this.#state = state
    this.head = reader.head
    this.#reader = reader
    this.#fail = fail
  }

  get summary(): Summary {
    return this.#reader.summary
  }

  read(): Promise<readonly unknown[]> {
    return this.#reader
      .read()
      .catch((error: unknown) => this.#reader.close().then(() => this.#fail(error)))
  }

  close(): Promise<void> {
    this.#state.endObserved()
    return this.#reader.close()
  }
}

class SessionState implements SessionControl {
  readonly engine: EngineContext
  readonly frontend: Frontend<Link>
  readonly links: Links
  transaction: Transaction | undefined
  /** Set while an automatic rollback is in progress. */
  ending: Promise<void> | undefined
  isAutocommit = true
  /** MySQL: whether the client has selected a database other than the first shard's database. */
  usesOtherDatabase = false
  /** MySQL: whether a user variable has a value that exists only on the first shard. */
  hasOwnVariables = false
  /**
   * The value of LAST_INSERT_ID() or lastval() (a string), or the index of the shard that has it (a
   * number).
   */
  lastInsert: string | number = 0
  /** MySQL: `sql_select_limit`, when the client has set one. */
  rowLimit: string | undefined
  /** MySQL: the connections on which LOCK TABLES has locked sharded tables. */
  readonly tableLocks: { readonly heldLink: HeldLink; readonly wasIrreplaceable: boolean }[] = []
  /**
   * PostgreSQL: the values of currval() for generated ids, by the name of the column's sequence.
   */
  readonly lastIds: Map<string, string> = new Map()
  /** MySQL: a dump's LOCK TABLES was skipped. Its UNLOCK TABLES must still commit. */
  hasSkippedLocks = false
  /** The connection that ran the last statement, if it ran on a single connection. */
  lastLink: HeldLink | undefined
  /** MySQL: the last statement, unless it was forwarded. It has no reader if it has failed. */
  lastResult: SessionControl['lastResult']
  /** The route of the current statement, for an audit. */
  verdict: Finding['verdict'] | undefined
  #observedStatement: ObservedStatement | undefined
  /** The statement that is running. */
  #text = ''
  #mode: string | undefined
  #nextTransactionSettings: string[] = []

  constructor(engine: EngineContext, frontend: Frontend<Link>) {
    this.engine = engine
    this.frontend = frontend
    this.links = new Links(engine, frontend)
  }

  route(text: string, values: readonly unknown[]): Link | undefined {
    const { engine, transaction } = this
    if (this.ending !== undefined || engine.onStatement !== undefined) return undefined
    const cachedRoute = this.cachedRouteOf(text)
    if (cachedRoute === undefined) return undefined
    if (cachedRoute.isMoving) {
      const side = engine.watch!.side(transaction?.side !== undefined)
      if (
        side !== cachedRoute.side ||
        side !== (transaction === undefined ? side : transaction.side)
      )
        return undefined
    }
    const shard = engine.routeCache.shardOf(cachedRoute, values, this.frontend)
    const heldLink =
      shard === undefined
        ? undefined
        : this.links.primaries[shard === anyShard ? this.preferredShard : shard]
    if (
      heldLink === undefined ||
      heldLink.link.isClosed ||
      !this.#canForwardOn(heldLink, cachedRoute)
    )
      return undefined
    this.lastLink = heldLink
    this.lastResult = undefined
    if (transaction !== undefined) heldLink.mayHoldLocks ||= !cachedRoute.isPlainRead
    if (this.frontend.isIntercepted === undefined || engine.statistics.callerSpan() === undefined) {
      engine.statistics.countForwarded(heldLink.shard)
    } else this.observe(text).recordShard(heldLink.shard, cachedRoute.isWrite)
    return heldLink.link
  }

  /** Counts and traces a statement until {@link endObserved}. */
  observe(text: string): ObservedStatement {
    this.endObserved()
    this.#text = text
    const isInProcess = this.frontend.isIntercepted !== undefined
    return (this.#observedStatement = new ObservedStatement(
      this.engine.statistics,
      text,
      isInProcess,
    ))
  }

  endObserved(error?: unknown): void {
    this.#observedStatement?.end(error)
    this.#observedStatement = undefined
  }

  cachedRouteOf(text: string): CachedRoute | undefined {
    const bypassesCache = this.usesOtherDatabase || this.transaction?.hasChangedSchema === true
    return bypassesCache ? undefined : this.engine.routeCache.find(text)
  }

  /** Must be called before {@link contextOf}. */
  async loadDefinitions(): Promise<void> {
    const { transaction, engine } = this
    if (transaction?.hasChangedSchema !== true) return engine.catalog.load()
    const heldLink = await transaction.join(0, false)
    transaction.definitions ??= await engine.catalog.readDefinitions((sql) =>
      runQuery(heldLink, sql),
    )
  }

  contextOf(side: Side): Context {
    const { rules, catalog, dialect: grammar } = this.engine
    const definitions = this.transaction?.definitions ?? catalog.definitions
    return {
      grammar,
      layout: rules[side]!,
      shardNames: rules.shards,
      definitions,
      factsOf: catalog.factsOf,
    }
  }

  /** MySQL: sets LAST_INSERT_ID() on a shard to the session's value. */
  async syncLastInsertId(shard: number): Promise<void> {
    const { lastInsert, links } = this
    if (lastInsert === shard || this.engine.dialect.name === 'postgres') return
    const source = typeof lastInsert === 'number' ? await links.primary(lastInsert) : undefined
    const id =
      source === undefined
        ? lastInsert
        : (await runQuery(source, 'SELECT LAST_INSERT_ID()'))[0]![0]!
    await runQuery(await links.primary(shard), `DO LAST_INSERT_ID(${id})`)
  }

  #canForwardOn(heldLink: HeldLink, traits: Traits): boolean {
    const { isWrite, isPlainRead, mayAutoIncrement, usesTime } = traits
    const { transaction } = this
    if (mayAutoIncrement && this.lastInsert !== heldLink.shard) return false
    if (heldLink.rowLimit !== this.rowLimit) return false
    if (transaction !== undefined) {
      if (usesTime && transaction.members[0] !== heldLink) return false
      if (!acceptsForwarded(heldLink)) return false
      if (!transaction.snapshot.covers(heldLink.shard, traits)) return false
      const isLimited = heldLink.hasLockWait || isPlainRead || transaction.members.length === 1
      return !transaction.isFailed && isLimited && (heldLink.hasWritten || !isWrite)
    }
    const shard = this.engine.shards[heldLink.shard]!
    if (heldLink.server !== shard.primary || heldLink.settingCount !== this.links.settingCount)
      return false
    if (!this.isAutocommit || this.#nextTransactionSettings.length > 0) return false
    return isWrite ? !this.mustPrepare(heldLink.shard) : !(isPlainRead && shard.hasReplicas)
  }

  /** The preferred shard for a statement that any shard can run. */
  get preferredShard(): number {
    return this.transaction?.members[0]?.shard ?? 0
  }

  /**
   * Whether a write belongs to a global transaction of the application that neither at() nor xa()
   * handles.
   */
  mustPrepare(shard: number): boolean {
    const { frontend, engine } = this
    if (frontend.isIntercepted === undefined || engine.tx === undefined) return false
    return (
      currentContext().xid !== undefined && !frontend.isIntercepted(engine.shards[shard]!.primary)
    )
  }

  /** Returns the connection for a statement. If a transaction is open, the connection joins it. */
  async acquire(shard: number, access: Access): Promise<HeldLink> {
    const { isWrite, isPlainRead, hasNoEffects } = access
    this.#observedStatement?.recordShard(shard, isWrite)
    const transaction = this.ensureTransaction()
    if (transaction === undefined) {
      const mayUseReplica = isPlainRead && this.links.primaries[shard]?.isIrreplaceable !== true
      const heldLink = await (mayUseReplica ? this.links.reader(shard) : this.links.primary(shard))
      // A single statement is a transaction too, so a pending SET TRANSACTION applies to it.
      if (mayUseTable(access))
        for (const sql of this.#nextTransactionSettings.splice(0)) await runQuery(heldLink, sql)
      return heldLink
    }
    await this.admit([shard], access)
    const heldLink = await transaction.join(shard, isWrite, hasNoEffects)
    heldLink.mayHoldLocks ||= !isPlainRead
    if (!isPlainRead) await transaction.limitWaits(heldLink)
    return heldLink
  }

  /** Keeps the isolation level of the transaction, if there is one, before it uses these shards. */
  async admit(shards: readonly number[], access: Access): Promise<void> {
    const { transaction } = this
    if (transaction === undefined) return
    // On MySQL, such a transaction has one statement, which is a write or has been admitted.
    if (transaction.isImplicit && this.isAutocommit && this.engine.dialect.name === 'mysql') return
    const { snapshot } = transaction
    if (shards.some((shard) => !snapshot.covers(shard, access)))
      await snapshot.admit(shards, access, this.#text)
  }

  /**
   * Like {@link acquire}, but returns a primary. On MySQL, that connection is outside of the
   * transaction if it has no locks or changes there.
   */
  async acquireForSnapshot(shard: number, access: Access): Promise<HeldLink> {
    const { transaction, links, engine } = this
    if (transaction === undefined) return this.acquire(shard, { ...access, isPlainRead: false })
    const member = transaction.members.find((one) => one.shard === shard)
    const mustStay = member?.hasWritten === true || member?.mayHoldLocks === true
    if (engine.dialect.name === 'postgres' || mustStay || access.isWrite || transaction.isBranch)
      return this.acquire(shard, access)
    this.#observedStatement?.recordShard(shard, false)
    if (member !== undefined) await transaction.leave(member)
    return links.primary(shard)
  }

  async parse(text: string): Promise<ParseResult> {
    const { mode } = this.engine.dialect
    if (mode?.matters.test(text) !== true) return this.engine.parse(text, '')
    this.#mode ??= (await runQuery(await this.links.primary(this.preferredShard), mode.sql))[0]![0]!
    return this.engine.parse(text, this.#mode)
  }

  /**
   * Returns the side on which the moving tables currently are.
   * @throws SETTEE_DBPROXY_MOVING.
   */
  async side(): Promise<Side> {
    const watch = this.engine.watch!
    const transaction = this.ensureTransaction()
    const hasUsedTables = transaction?.side !== undefined
    let side = watch.side(hasUsedTables)
    for (; side === undefined; side = watch.side(hasUsedTables)) await watch.wait(hasUsedTables)
    if (transaction === undefined) return side
    if ((transaction.side ??= transaction.sideAtBegin ?? side) === side) return side
    const message =
      'tables that this transaction uses have moved to other shards since it began; run the transaction again'
    throw dbproxyError('SETTEE_DBPROXY_MOVING', message)
  }

  /**
   * Marks the connection of the last statement as having state that a new connection would lack.
   */
  markIrreplaceable(): void {
    if (this.lastLink !== undefined) this.lastLink.isIrreplaceable = true
  }

  /** Without autocommit, each statement is in a transaction. */
  ensureTransaction(): Transaction | undefined {
    return this.transaction ?? (this.isAutocommit ? undefined : this.begin({}))
  }

  begin(begin: BeginOptions): Transaction {
    const before = this.#nextTransactionSettings.splice(0)
    return (this.transaction = new Transaction(this.engine, this.links, this.frontend, {
      before,
      ...begin,
    }))
  }

  /** @param isExplicit whether the client has sent a plain COMMIT or ROLLBACK. */
  async end(commits: boolean, isExplicit = false): Promise<void> {
    const { transaction } = this
    if (transaction?.joined !== undefined && !isExplicit) {
      const reason = `the statement would end a transaction that has joined ${transaction.joined.xid}`
      throw refuse(0, reason, 'send a plain COMMIT or ROLLBACK first')
    }
    this.transaction = undefined
    if (transaction === undefined) return
    if (commits && !transaction.isFailed) return transaction.commit()
    await transaction.rollback()
    if (commits) throw rolledBack('it failed on one shard')
  }

  fail(error: unknown): void {
    const { transaction, lastLink, engine } = this
    engine.deadlocks.explain(this.links, error)
    this.lastResult = { text: '' }
    this.endObserved(error)
    if (lastLink?.link.isClosed === true) engine.shards[lastLink.shard]!.suspect(lastLink.server)
    if (transaction === undefined) return
    if (engine.dialect.name === 'postgres') {
      transaction.isFailed = true
      this.ending ??= releaseLocks(transaction, error)?.then(() => (this.ending = undefined))
    } else if (endsTransaction(error) || isSetteeError(error, 'SETTEE_DBPROXY_MOVING')) {
      // The client must end a joined transaction, or its next write would run without the xid.
      transaction.isFailed = true
      if (transaction.joined !== undefined) return
      this.transaction = undefined
      // The rollback waits until the frontend has finished with the result.
      const ending = new Promise(setImmediate).then(() => transaction.rollback())
      this.ending = ending.then(() => (this.ending = undefined))
    } else transaction.isFailed ||= transaction.members.some(({ link }) => link.isClosed)
  }

  /** @throws the error that a server would return if the transaction has failed. */
  checkUsable(): void {
    if (this.transaction?.isFailed !== true) return
    if (this.engine.dialect.name === 'mysql')
      throw rolledBack('it failed on one shard (send ROLLBACK to end it)')
    const message =
      'current transaction is aborted, commands ignored until end of transaction block'
    throw Object.assign(new Error(message), { severity: 'ERROR', code: '25P02' })
  }

  async control(control: Control, text: string): Promise<AnyOutcome> {
    const { action, isReadOnly, isChained } = control
    const isMysql = this.engine.dialect.name === 'mysql'
    const outcomeOf = (command: string): AnyOutcome => ({
      kind: 'read',
      reader: completedReader({ command, count: isMysql ? 0 : undefined }),
    })
    if (isMysql && this.transaction === undefined) await this.#endProcedureTransaction(action)
    if (action === 'commit' || action === 'rollback') {
      const commits = action === 'commit' && (isMysql || this.transaction?.isFailed !== true)
      await this.#endByClient(commits, isChained)
      return outcomeOf(commits ? 'COMMIT' : 'ROLLBACK')
    }
    if (action !== 'back') this.checkUsable()
    if (action === 'begin') {
      await this.#beginByClient(text, isReadOnly)
      return outcomeOf(/^\s*START/i.test(text) ? 'START TRANSACTION' : 'BEGIN')
    }
    const transaction = this.ensureTransaction()
    if (transaction === undefined) return { kind: 'pass', link: (await this.links.primary(0)).link }
    await transaction.savepoint(control, text)
    return outcomeOf(commands[action])
  }

  async #beginByClient(text: string, isReadOnly: boolean): Promise<void> {
    const isMysql = this.engine.dialect.name === 'mysql'
    if (isMysql) await this.end(true)
    const open = this.transaction
    // Within a transaction, PostgreSQL's BEGIN acts as SET TRANSACTION.
    const hasBegun = open !== undefined && (!open.isImplicit || open.members.length > 0)
    if (hasBegun && /ISOLATION|READ|DEFERRABLE/i.test(text))
      await open.set({ text, values: [], setsMode: true })
    const transaction = open ?? this.begin({ text, isReadOnly })
    if (transaction.isImplicit) transaction.begin = { text }
    transaction.isImplicit = false
    if (isMysql && asksForSnapshot(transaction.begin)) await transaction.snapshot.takeNow(text)
  }

  async #endByClient(commits: boolean, isChained: boolean): Promise<void> {
    const { begin, modeSteps = [] } = this.transaction ?? {}
    await this.end(commits, !isChained)
    if (!isChained) this.#nextTransactionSettings = []
    if (!isChained || begin === undefined) return
    const next = this.begin(begin)
    for (const step of modeSteps) await next.set(step)
  }

  /**
   * MySQL: ends a transaction that a stored procedure may have left open on the first shard.
   * Otherwise all later writes would become part of that transaction.
   */
  async #endProcedureTransaction(action: Control['action']): Promise<void> {
    if (this.links.primaries[0]?.isIrreplaceable !== true) return
    if (action === 'rollback') await runQuery(await this.links.primary(0), 'ROLLBACK')
    if (action === 'commit' || action === 'begin')
      await runQuery(await this.links.primary(0), 'COMMIT')
  }

  /**
   * Runs a SET. The first shard produces the result, and the other shards replay the statement
   * before their next use.
   * @param resolve called after the first shard has run the SET. Returns the statement that the
   *   other shards run instead.
   */
  async set(
    setting: Setting,
    outline: Outline,
    call: Call<unknown>,
    resolve?: (firstLink: HeldLink) => Promise<Statement>,
  ): Promise<AnyOutcome> {
    const { text } = call
    const { scope, name, isAutocommit = this.isAutocommit } = setting
    if (scope === 'next' || mentionsLevel(text)) await this.#prepareModeChange()
    if (scope === 'next' && this.transaction === undefined) {
      this.#nextTransactionSettings = [
        ...this.#nextTransactionSettings.filter((other) => other !== text).slice(-8),
        text,
      ]
      return { kind: 'read', reader: completedReader({ command: 'SET', count: 0 }) }
    }
    if (isAutocommit && !this.isAutocommit) await this.end(true)
    const outlivesTransaction = scope === 'session'
    if (outlivesTransaction) this.links.checkSettingLimit(name)
    const shard = outlivesTransaction || resolve ? 0 : this.preferredShard
    // Unlike SET, PostgreSQL's SELECT set_config(…) takes the snapshot of its transaction.
    if (outline.calls.some((one) => one.name === 'set_config'))
      await this.transaction?.snapshot.admit([shard], noRows, text)
    const heldLink = await this.#linkToSet(shard, outlivesTransaction)
    const readsVariables = !resolve && (outline.variables === 'reads' || readsSystemVariable(text))
    const usesRowLimit = this.engine.dialect.name === 'mysql' && /sql_select_limit/i.test(text)
    const reader = await runSettingOnLink(this, heldLink, call, usesRowLimit)
    const step = (await resolve?.(heldLink)) ?? { text, values: call.values }
    await this.#replay(
      outlivesTransaction
        ? { ...step, sessionSetting: { ...step, name, readsVariables } }
        : { ...step, setsMode: /^transaction(?! snapshot)/.test(name) },
      heldLink,
    )
    if (usesRowLimit) await this.#storeRowLimit(heldLink)
    this.isAutocommit = isAutocommit
    this.#mode = undefined
    return { kind: 'read', reader }
  }

  /** MySQL: a new isolation level applies from the next transaction, on all shards alike. */
  async #prepareModeChange(): Promise<void> {
    const { transaction } = this
    if (transaction === undefined || this.engine.dialect.name !== 'mysql') return
    const { begin, snapshot, isImplicit, hasSavepoint, joined } = transaction
    const { before = [] } = begin
    const isEmpty = !snapshot.isUsed && transaction.writerCount === 0
    if (isImplicit && isEmpty && !hasSavepoint && joined === undefined) {
      // Without autocommit, one database would not have begun the transaction yet.
      await this.end(false)
      this.#nextTransactionSettings = [...before]
    } else if (!before.some(mentionsLevel)) {
      const sql = `SET TRANSACTION ISOLATION LEVEL ${await snapshot.readLevel()}`
      transaction.begin = { ...begin, before: [...before, sql] }
    }
  }

  async #linkToSet(shard: number, outlivesTransaction: boolean): Promise<HeldLink> {
    const { transaction, links } = this
    const heldLink = await (transaction?.join(shard, false) ?? links.primary(0))
    for (const member of transaction?.members ?? [heldLink]) member.isDirty ||= outlivesTransaction
    return heldLink
  }

  /**
   * Reads `sql_select_limit` from the connection that has set it, and then resets it on all
   * connections.
   */
  async #storeRowLimit(firstLink: HeldLink): Promise<void> {
    this.rowLimit = readRowLimit((await runQuery(firstLink, rowLimitSql))[0]![0]!)
    await runQuery(firstLink, noRowLimitSql)
    const step = { text: noRowLimitSql, values: [] }
    const sessionSetting = { ...step, name: 'no row limit', readsVariables: false }
    await this.#replay({ ...step, sessionSetting }, firstLink)
  }

  async #replay(step: ReplayStep, appliedLink: HeldLink): Promise<void> {
    const { transaction, links } = this
    // PostgreSQL rolls a setting back with its transaction.
    if (this.engine.dialect.name === 'postgres' && transaction)
      return transaction.set(step, appliedLink)
    if (step.sessionSetting === undefined) return
    links.keep(step.sessionSetting, [appliedLink])
    for (const member of transaction?.members ?? []) await links.catchUp(member)
  }
}
