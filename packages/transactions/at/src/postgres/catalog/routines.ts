/**
 * The functions, views and policies that code can reach, and whether they write. They are looked up
 * by name, regardless of their arguments.
 */
import { memoize, refuse } from '@settee/drivers/internal'
import type { Connection } from '@settee/drivers/internal/postgres'
import { remember, type Clock } from '@settee/kit/internal'
import { captureRemedy, hasCaptureSql } from '../capture/names.ts'
import type { FunctionCall } from '../function-calls.ts'
import { queryJson, queryRows } from '../internal-query.ts'
import { Effect, maxEffect, readSource, type SourceFacts } from './routine-source.ts'

/** A function, or a relation with the SQL of its view or of a policy. */
export interface Routine {
  readonly schema: string
  readonly name: string
  /** Absent for a relation. */
  readonly language?: string
  readonly isVolatile?: boolean
  readonly source: string
  /** The operator, or the type of the cast, that this function implements. */
  readonly via?: string
  readonly isForeign?: boolean
}

/** What some source does, together with everything that it calls. */
export interface Reach {
  readonly effect: Effect
  readonly sources: readonly SourceFacts[]
  /** The function or foreign table through which it may write to another server, for a message. */
  readonly escape?: string | undefined
}

/** What the calls of a statement do. */
export interface CallCheck {
  readonly effect: Effect
  /** Creates the error for a statement that can only run with capture triggers. */
  readonly refusal?: () => Error
  /** True if capture triggers do not help, because a function may write outside of the tables. */
  readonly isFinal?: boolean
}

export interface RoutineCacheOptions {
  /** How long information about a name is cached, in ms. */
  readonly ttlMs: number
  /** Maximum number of cached names. */
  readonly maxNames: number
  readonly clock: Clock
}

/** A {@link Routine} of the row `p` of pg_proc. A body in SQL's standard form is not in prosrc. */
export const routineJsonSql = `pg_catalog.json_build_object('name', p.proname,
  'schema', (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = p.pronamespace),
  'language', (SELECT lanname FROM pg_catalog.pg_language WHERE oid = p.prolang),
  'isVolatile', p.provolatile = 'v', 'source', COALESCE(NULLIF(p.prosrc, ''),
    pg_catalog.substring(pg_catalog.pg_get_functiondef(p.oid), ' LANGUAGE .*')))`

/** The objects of the server itself have oids below 16384. */
const routinesSql = `
SELECT pg_catalog.to_json(ARRAY(
  SELECT ${routineJsonSql} FROM pg_catalog.pg_proc p
  WHERE p.proname = ANY ($1::pg_catalog.text[]::pg_catalog.name[])
    AND (p.provolatile = 'v' OR p.oid >= 16384)
  UNION ALL SELECT (${routineJsonSql}::jsonb || pg_catalog.jsonb_build_object('via', via))::json
  FROM (SELECT oprname AS via, oprcode::oid FROM pg_catalog.pg_operator WHERE oid >= 16384
    UNION SELECT typname, castfunc FROM pg_catalog.pg_cast k
      JOIN pg_catalog.pg_type t ON t.oid = casttarget WHERE k.oid >= 16384) AS v
  JOIN pg_catalog.pg_proc p ON p.oid = oprcode AND p.provolatile = 'v'
    AND p.prolang NOT IN (SELECT oid FROM pg_catalog.pg_language WHERE lanname IN ('c', 'internal'))
  WHERE via = ANY ($1::pg_catalog.text[]::pg_catalog.name[])
  UNION ALL SELECT pg_catalog.json_build_object('name', c.relname, 'isForeign', c.relkind = 'f',
    'schema', (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = c.relnamespace),
    'source', pg_catalog.concat(pg_catalog.pg_get_viewdef(c.oid),
      (SELECT pg_catalog.string_agg(pg_catalog.pg_get_expr(polqual, polrelid), ' ')
        FROM pg_catalog.pg_policy WHERE polrelid = c.oid)))
  FROM pg_catalog.pg_class c WHERE c.relname = ANY ($1::pg_catalog.text[]::pg_catalog.name[])
    AND c.oid >= 16384 AND (c.relkind IN ('v', 'f') OR c.relrowsecurity)))::text`

const remoteCalls = /^dblink(?:_exec|_open|_send_query)?$/
const [maxCachedTexts, maxCachedTextLength] = [2000, 4096]

const noCalls: CallCheck = { effect: Effect.none }

export class RoutineCache {
  readonly #options: RoutineCacheOptions
  #routines = new Map<string, readonly Routine[]>()
  #checks = new WeakMap<object, CallCheck>()
  #escapes = new Map<string, string | undefined>()
  #hasCapture = false
  #expiresMs = 0

  constructor(options: RoutineCacheOptions) {
    this.#options = options
  }

  clear(): void {
    this.#routines = new Map()
    this.#checks = new WeakMap()
    this.#escapes = new Map()
    this.#hasCapture = false
    this.#expiresMs = this.#options.clock.monotonic() + this.#options.ttlMs
  }

  /** Whether the database has capture triggers. Their absence is not cached. */
  async hasCapture(client: Connection): Promise<boolean> {
    this.#expire()
    this.#hasCapture ||= (await queryRows(client, `SELECT ${hasCaptureSql}`))[0]![0] === 't'
    return this.#hasCapture
  }

  check(client: Connection, calls: readonly FunctionCall[]): CallCheck | Promise<CallCheck> {
    if (calls.length === 0) return noCalls
    this.#expire()
    return this.#checks.get(calls) ?? this.#check(client, calls)
  }

  /** {@link Reach.escape} of a statement that has no plan. */
  async findEscape(client: Connection, text: string): Promise<string | undefined> {
    this.#expire()
    const escapes = this.#escapes
    if (escapes.has(text)) return escapes.get(text)
    const { escape } = await this.follow(client, readSource(text))
    if (text.length <= maxCachedTextLength) remember(escapes, maxCachedTexts, text, escape)
    return escape
  }

  async #check(client: Connection, calls: readonly FunctionCall[]): Promise<CallCheck> {
    const routines = await this.#lookUp(client, new Set(calls.map(({ name }) => name)))
    const effects: Effect[] = []
    let refusal: CallCheck['refusal']
    for (const call of calls) {
      for (const routine of routines.filter((one) => isCalledBy(call, one))) {
        const reach = await this.follow(client, factsOf(routine))
        const effect = maxEffect([reach.effect, callEffectOf(routine)])
        const { escape } = reach
        if (escape !== undefined)
          return { effect: Effect.writes, refusal: () => refuseEscape(escape), isFinal: true }
        // Policies often call a function that is volatile only by default. Such a read stays plain.
        if (routine.isVolatile === true || effect > Effect.reads) effects.push(effect)
        if (routine.isVolatile !== true) continue
        if (effect >= Effect.unknown && isCompiled(routine)) {
          return { effect, refusal: () => refuseCall(routine), isFinal: true }
        }
        const locksRows = reach.sources.some((source) => source.locksRows)
        if (effect >= Effect.unknown || locksRows) refusal = () => refuseCall(routine)
        else if (call.isRepeated) refusal ??= () => refuseRepeatedCall(routine)
      }
    }
    const check = { effect: maxEffect(effects), ...(refusal && { refusal }) }
    this.#checks.set(calls, check)
    return check
  }

  /** Follows the names in `source` to any depth. */
  async follow(client: Connection, source: SourceFacts): Promise<Reach> {
    this.#expire()
    const sources = [source]
    const effects = [source.effect]
    const seen = new Set<string>()
    let escape: string | undefined
    for (const { names, calledNames, operators, writtenNames } of sources) {
      for (const routine of await this.#lookUp(client, names.union(operators))) {
        const { language, name, schema, via } = routine
        if (language !== undefined && via === undefined && !calledNames.has(name)) continue
        effects.push(callEffectOf(routine))
        const isWritten = language === undefined && writtenNames.has(name)
        if (isWritten && routine.isForeign === true) escape ??= `the foreign table "${name}"`
        if (isCompiled(routine) && remoteCalls.test(name)) escape ??= `the function "${name}"`
        const id = `${isWritten} ${routine.source}`
        if (schema === 'pg_catalog' || seen.has(id)) continue
        seen.add(id)
        const facts = factsOf(routine)
        sources.push(isWritten ? { ...facts, writtenNames: facts.names } : facts)
      }
    }
    return { effect: maxEffect(effects), sources, escape }
  }

  #expire(): void {
    const { clock, maxNames } = this.#options
    if (this.#expiresMs <= clock.monotonic() || this.#routines.size >= maxNames) this.clear()
  }

  async #lookUp(client: Connection, names: ReadonlySet<string>): Promise<readonly Routine[]> {
    // A concurrent call may replace the map during the query.
    const cache = this.#routines
    const uncachedNames = [...names].filter((name) => !cache.has(name))
    if (uncachedNames.length > 0) {
      const loaded = await queryJson<Routine[]>(client, routinesSql, [uncachedNames])
      const byName = Map.groupBy(loaded!, ({ name, via }) => via ?? name)
      for (const name of uncachedNames) cache.set(name, byName.get(name) ?? [])
    }
    return [...names].flatMap((name) => cache.get(name)!)
  }
}

function isCalledBy(call: FunctionCall, routine: Routine): boolean {
  const { schema, name, isRelation, isIndirect } = call
  if (isIndirect === true || routine.via !== undefined)
    return isIndirect === true && routine.via === name
  return (
    routine.name === name &&
    (schema === undefined || schema === routine.schema) &&
    (isRelation === true) === (routine.language === undefined)
  )
}

function isCompiled({ language }: Routine): boolean {
  return language === 'c' || language === 'internal'
}

/** Functions of PostgreSQL's own extensions that are volatile, but write no table. */
const harmlessNames =
  /^(?:uuid_generate_v\d|gen_random_|pgp_(?:sym|pub)_encrypt|(?:gen_salt|moddatetime|insert_username)$)/

/** Built-in functions write no rows, except those for large objects. */
function isHarmless({ schema, name, language }: Routine): boolean {
  if (schema === 'pg_catalog') return !/^lo(?:_|write$)/.test(name)
  return language === 'c' && harmlessNames.test(name)
}

export const factsOf: (routine: Routine) => SourceFacts = memoize((routine: Routine) => {
  if (isHarmless(routine)) return readSource('')
  const { language = 'sql', source, isVolatile } = routine
  const isReadable = language === 'sql' || language === 'plpgsql'
  const facts = isReadable ? readSource(source) : { ...readSource(''), effect: Effect.unknown }
  // The server rejects a write in a function that is not volatile, but not in those that it calls.
  return isVolatile === true ? facts : { ...facts, effect: Effect.none }
})

function callEffectOf(routine: Routine): Effect {
  if (routine.isVolatile !== true || isHarmless(routine)) return Effect.none
  return maxEffect([Effect.reads, factsOf(routine).effect])
}

/** @param escape see {@link Reach.escape}. */
export function refuseEscape(escape: string): Error {
  return refuse(
    `a statement that reaches ${escape}`,
    'a write to another server cannot be undone',
    'run it in tx.outside()',
  )
}

function refuseCall(routine: Routine): Error {
  const alternative = isCompiled(routine)
    ? 'call it outside of the global transaction'
    : captureRemedy
  return refuse(
    `a call of the volatile function "${routine.schema}.${routine.name}"`,
    'its writes cannot be undone',
    `declare it STABLE if it writes nothing, or ${alternative}`,
  )
}

/** The condition of a pinned UPDATE runs twice: for the image and for the statement. */
function refuseRepeatedCall({ schema, name }: Routine): Error {
  return refuse(
    `a call of the volatile function "${schema}.${name}" in the condition of an UPDATE`,
    'it may return a different value when the condition is evaluated again',
    'call it first and pass its result as a parameter',
  )
}
