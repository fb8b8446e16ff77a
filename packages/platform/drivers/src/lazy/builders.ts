/** Counts the lazy writes of Drizzle, Knex and `postgres`, through the prototypes of their queries. */
import { override } from '../caller-context.ts'
import { hookMethod, type Method } from '../guard/handles.ts'
import type { JsQuery } from '../postgres/postgres-js/driver.ts'
import { countsWrites, expectStart, writeVerbOf } from './unstarted-write.ts'

const unstarted = new WeakMap<object, () => void>()

function noteBuilt(query: object, library: string, name: string | undefined): boolean {
  if (name === undefined || unstarted.has(query)) return false
  const onStart = expectStart(library, name)
  if (onStart !== undefined) unstarted.set(query, onStart)
  return onStart !== undefined
}

/** A query that is compiled, or that becomes part of another one, also counts as started. */
function noteStarted(query: unknown): void {
  unstarted.get(query as object)?.()
}

const startsQuery = (method: Method): Method =>
  function (this: object, ...args: unknown[]) {
    noteStarted(this)
    return method.apply(this, args)
  }

/** Calls `listener` when a constructor assigns the member `key`. Constructors have no other hook. */
function onAssignment<Query>(
  prototype: object,
  key: string,
  listener: (query: Query) => void,
): void {
  if (Object.hasOwn(prototype, key)) return
  Object.defineProperty(prototype, key, {
    configurable: true,
    set(this: Query, value: unknown) {
      Object.defineProperty(this, key, {
        value,
        configurable: true,
        enumerable: true,
        writable: true,
      })
      if (countsWrites()) listener(this)
    },
  })
}

const drizzleKind = Symbol.for('drizzle:entityKind')

/** @param prototype that of `QueryPromise`. */
export function trackDrizzle(prototype: object): void {
  const watch = (query: object, names: readonly string[]): void => {
    for (const name of names) {
      const method = Reflect.get(query, name) as Method | undefined
      if (method !== undefined) override(query, name, startsQuery(method))
    }
  }
  onAssignment<object>(prototype, 'session', (query) => {
    const kind = String(Reflect.get(query.constructor, drizzleKind))
    const verb = /(?:Insert|Update|Delete)$/.exec(kind)?.[0].toLowerCase()
    if (noteBuilt(query, 'Drizzle', verb)) watch(query, ['getSQL', 'prepare', '_prepare'])
  })
  onAssignment<{ readonly query?: { readonly sql?: unknown } }>(
    prototype,
    'mapBatchResult',
    (raw) => {
      if (noteBuilt(raw, 'Drizzle', writeVerbOf(raw.query?.sql)))
        watch(raw, ['execute', 'getSQL', '_prepare'])
    },
  )
}

/** @param prototype that of the query builder. */
export function trackKnex(prototype: object): void {
  for (const name of ['insert', 'update', 'upsert', 'delete', 'del', 'increment', 'decrement']) {
    hookMethod(
      prototype,
      name,
      (method) =>
        function (this: object, ...args: unknown[]) {
          if (noteBuilt(this, 'Knex', name)) watchKnexBuilder(this)
          return method.apply(this, args)
        },
    )
  }
}

/** The compiler reads `_timeout` of each builder, also of one that is part of another query. */
function watchKnexBuilder(builder: object): void {
  let timeout: unknown = Reflect.get(builder, '_timeout')
  Object.defineProperty(builder, '_timeout', {
    configurable: true,
    get: () => (noteStarted(builder), timeout),
    set(value: unknown) {
      timeout = value
    },
  })
  override(builder, 'clone', startsQuery(Reflect.get(builder, 'clone') as Method))
}

/** @param prototype that of `Raw`. */
export function trackKnexRaw(prototype: object): void {
  hookMethod(prototype, 'toSQL', startsQuery)
  hookMethod(
    prototype,
    'set',
    (set) =>
      function (this: object, ...args: unknown[]) {
        noteBuilt(this, 'Knex', writeVerbOf(args[0]))
        return set.apply(this, args)
      },
  )
}

/** @param prototype that of `Query`. */
export function trackPostgresJs(prototype: object): void {
  onAssignment<JsQuery>(prototype, 'signature', (query) => {
    for (const value of query.args ?? []) {
      if (Array.isArray(value) && value[0] instanceof Promise) value.forEach(noteStarted)
      else noteStarted(value)
    }
    if (!noteBuilt(query, 'postgres', writeVerbOf(query.strings[0]))) return
    // oxlint-disable-next-line typescript/unbound-method -- called with the query as `this`
    override(query, 'handle', startsQuery(query.handle))
  })
}
