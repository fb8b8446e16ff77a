/**
 * Caches routes by the text of a statement or, if it has literals, by its shape (the text without
 * literals).
 */
import { createParseCache } from '@settee/sql/internal/mysql'
import { liftLiterals } from '@settee/sql/internal/text'
import type { ReadOperand } from '../core/narrow.ts'
import type { Operand, Outline } from '../core/outline.ts'
import { findShard } from '../core/routing.ts'
import type { KeyType } from '../core/rules.ts'
import type { Routing } from '../core/statement-routing.ts'
import type { Catalog } from './catalog.ts'
import type { Dialect } from './dialect.ts'
import type { Side } from './components.ts'
import type { Frontend } from './ports.ts'
import type { StateWatch } from './state-watch.ts'

export interface Access {
  /** The statement may change rows, directly or through a function. */
  readonly isWrite: boolean
  /** A replica would return the same result as the primary. */
  readonly isPlainRead: boolean
  /** A plain read that cannot hide a write in a view or in a function that the catalog lacks. */
  readonly hasNoEffects?: boolean
  /**
   * What a statement of the client reads. `no snapshot` is for statements such as SHOW and LOCK
   * TABLE, for which PostgreSQL takes none. Undefined for writes, and for the engine's own queries.
   */
  readonly reads?: 'rows' | 'locked rows' | 'no rows' | 'no snapshot' | undefined
  /**
   * MySQL: whether a statement other than a plain read takes the snapshot of its transaction, by a
   * subquery or in a routine.
   */
  readonly takesSnapshot?: 'surely' | 'perhaps' | undefined
}

/** On MySQL, only a statement that uses a table begins a transaction. */
export function mayUseTable({ isWrite, hasNoEffects, reads }: Access): boolean {
  return isWrite || (reads === 'no rows' ? hasNoEffects !== true : reads !== 'no snapshot')
}

export interface Traits extends Access {
  /** The statement uses a table whose rule has `from`. */
  readonly isMoving: boolean
  /** The server may auto-increment an id for the statement. */
  readonly mayAutoIncrement: boolean
  /** PostgreSQL: the statement uses the start time of its transaction. */
  readonly usesTime: boolean
}

export interface CachedRoute extends Traits {
  readonly side: Side
  readonly routing: Routing
  /** Set for a route that is cached by text. */
  readonly outline?: Outline
  /** Set for a route that is cached by shape: the index of the literal at each offset. */
  readonly slots?: ReadonlyMap<number, number>
}

const cacheBytes = 16 * 2 ** 20
/** The approximate memory of syntax trees and outlines per character of text. */
const bytesPerCharacter = 60
const byShape = 1

export class RouteCache {
  readonly #cache = createParseCache<CachedRoute>({ maxBytes: cacheBytes })
  readonly #dialect: Dialect
  readonly #catalog: Catalog
  readonly #state: StateWatch
  #version = 0
  #literals: readonly string[] = []
  #slots: CachedRoute['slots']
  #values: readonly unknown[] = []
  #frontend: Pick<Frontend<unknown>, 'readValue'> | undefined

  constructor(dialect: Dialect, catalog: Catalog, state: StateWatch) {
    this.#state = state
    this.#dialect = dialect
    this.#catalog = catalog
  }

  find(text: string): CachedRoute | undefined {
    const route = this.#find(text)
    return route !== undefined && this.#state.isCurrent(route.isWrite) ? route : undefined
  }

  #find(text: string): CachedRoute | undefined {
    this.#catalog.refreshIfDue()
    if (this.#version !== this.#catalog.version) {
      this.#version = this.#catalog.version
      this.#cache.clear()
    }
    const cachedRoute = this.#cache.get(text)
    const liftResult =
      cachedRoute === undefined ? liftLiterals(text, this.#dialect.name) : undefined
    if (liftResult === undefined) return cachedRoute
    this.#literals = liftResult.literals
    return this.#cache.get(liftResult.shape, byShape)
  }

  /**
   * Returns the single shard for a cached route, if there is one. `matchedRoute` must be the last
   * result of {@link find}, which stores the statement's literals in this object to save
   * allocations.
   */
  shardOf(
    matchedRoute: CachedRoute,
    values: readonly unknown[],
    frontend: Frontend<unknown>,
  ): number | undefined {
    this.#slots = matchedRoute.slots
    this.#values = values
    this.#frontend = frontend
    return findShard(matchedRoute.routing, this.#read)
  }

  readonly #read: ReadOperand = (operand, type) => {
    const slots = this.#slots
    if (slots !== undefined && 'text' in operand)
      return this.#literals[slots.get(operand.start) ?? -1]
    return readOperand(operand, type, this.#values, this.#frontend!)
  }

  keep(text: string, hasValues: boolean, route: CachedRoute & { outline: Outline }): void {
    if (this.#dialect.mode?.matters.test(text) === true) return
    // Whether a query of the catalog is rewritten depends on its literals.
    if (route.outline.hidingText !== undefined) return
    const sizeBytes = 500 + text.length * bytesPerCharacter
    const liftResult = liftLiterals(text, this.#dialect.name)
    if (hasValues || liftResult?.literals.length === 0 || liftResult === undefined) {
      this.#cache.set(text, route, sizeBytes)
    }
    // A statement with GROUP BY or DISTINCT ON is not cached by shape, because a number in these
    // clauses is a column position, not a value.
    if (
      liftResult === undefined ||
      liftResult.literals.length === 0 ||
      /GROUP\s+BY|DISTINCT\s+ON/i.test(text)
    )
      return
    const { outline: _, ...rest } = route
    const slots = new Map(liftResult.starts.map((start, index) => [start, index]))
    this.#cache.set(liftResult.shape, { ...rest, slots }, sizeBytes, byShape)
  }
}

export function readOperand(
  operand: Operand,
  type: KeyType,
  values: readonly unknown[],
  frontend: Pick<Frontend<unknown>, 'readValue'>,
): unknown {
  if (operand.kind === 'null') return null
  if (operand.kind !== 'parameter') return operand.text
  return operand.index < values.length ? frontend.readValue(values[operand.index], type) : undefined
}
