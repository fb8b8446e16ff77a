/**
 * The interfaces through which statement runners use a session. They import these instead of
 * session.ts, so that imports run in one direction.
 */
import type { Context } from '../core/context.ts'
import type { Control, Outline, Setting } from '../core/outline.ts'
import type { Side } from './components.ts'
import type { ParseResult } from './dialect.ts'
import type { EngineContext } from './engine-context.ts'
import type { HeldLink, Links } from './links.ts'
import type { Finding } from './options.ts'
import type { Call, Frontend, Link, Outcome, Reader, Statement } from './ports.ts'
import type { Access, CachedRoute } from './route-cache.ts'
import type { BeginOptions, Transaction } from './transaction.ts'

export type AnyCall = Call<unknown>
export type AnyOutcome = Outcome<Link, unknown, unknown>

/**
 * The part of a session that is needed to run one statement on the shards. `SessionState` documents
 * the members.
 */
export interface SessionContext {
  readonly engine: EngineContext
  readonly frontend: Frontend<Link>
  readonly links: Links
  readonly transaction: Transaction | undefined
  readonly isAutocommit: boolean
  readonly preferredShard: number
  readonly lastIds: Map<string, string>
  lastInsert: string | number
  lastLink: HeldLink | undefined
  lastResult: { readonly text: string; readonly reader?: Reader<unknown> } | undefined
  verdict: Finding['verdict'] | undefined
  hasOwnVariables: boolean
  parse(text: string): Promise<ParseResult>
  contextOf(side: Side): Context
  side(): Promise<Side>
  acquire(shard: number, traits: Access): Promise<HeldLink>
  admit(shards: readonly number[], traits: Access): Promise<void>
  acquireForSnapshot(shard: number, traits: Access): Promise<HeldLink>
  /** Returns the open transaction. Without autocommit, begins one if none is open. */
  ensureTransaction(): Transaction | undefined
  mustPrepare(shard: number): boolean
  syncLastInsertId(shard: number): Promise<void>
  markIrreplaceable(): void
  begin(begin: BeginOptions): Transaction
  end(commits: boolean): Promise<void>
}

/**
 * The additional members that are needed to dispatch statements, and to run statements that change
 * the session.
 */
export interface SessionControl extends SessionContext {
  readonly rowLimit: string | undefined
  readonly tableLocks: { readonly heldLink: HeldLink; readonly wasIrreplaceable: boolean }[]
  usesOtherDatabase: boolean
  hasSkippedLocks: boolean
  cachedRouteOf(text: string): CachedRoute | undefined
  loadDefinitions(): Promise<void>
  checkUsable(): void
  control(control: Control, text: string): Promise<AnyOutcome>
  set(
    setting: Setting,
    outline: Outline,
    call: AnyCall,
    resolve?: (first: HeldLink) => Promise<Statement>,
  ): Promise<AnyOutcome>
}
