/**
 * Keeps each query in its caller's transaction for Prisma clients that were not passed to
 * `atPrisma`. Settee never sees such a client, and a pool cannot tell whose statement it receives.
 * But every client calls the global tracing hook of `@prisma/instrumentation-contract`:
 *
 * 1. In the caller's context, the span `serialize` returns the query object.
 * 2. Later, possibly in another caller's context, the data loader calls `getTraceParent`, reads
 *    `action` of the first query, and starts to send. A getter on `action` restores the context.
 *
 * The hook passes every call on to the application's instrumentation of Prisma, if there is one.
 */
import { currentContext, enterContext } from '@settee/kit/internal'
import { scopeOf } from '../guard/barrier-scope.ts'

interface TracingHook {
  isEnabled(): boolean
  getTraceParent(context?: unknown): string
  getActiveContext(): unknown
  dispatchEngineSpans(spans: unknown, events?: unknown[], emit?: (event: unknown) => void): void
  runInChildSpan(span: string | { readonly name: string }, run: () => unknown): unknown
}

/** Prisma's name for the hook. */
const hookKey = 'helper'
type Registration = Partial<Record<typeof hookKey, TracingHook>> | undefined

/** Prisma prefers the versioned global. An instrumentation sets and deletes both. */
const versionedKey = 'V7_PRISMA_INSTRUMENTATION'
const generalKey = 'PRISMA_INSTRUMENTATION'
const globals = globalThis as unknown as Record<string, Registration>

/** What Prisma does without an instrumentation. */
const noTracing: TracingHook = {
  isEnabled: () => false,
  getTraceParent: () => '00-10-10-00',
  getActiveContext: () => undefined,
  dispatchEngineSpans: (_spans, events, emit) => events?.forEach((event) => emit?.(event)),
  runInChildSpan: (_span, run) => run(),
}

/** Set by the copy of this package that has installed the hook. */
const calledKey: unique symbol = Symbol.for('settee.prisma.hasCalledHook')
const shared = globalThis as { [calledKey]?: true }

/** False if this process has no client, or only clients that the hook does not reach. */
export function hasPrismaCalledHook(): boolean {
  return shared[calledKey] === true
}

/** Installs the hook once for the process. It costs nothing unless Prisma runs. */
export function installPrismaHook(): void {
  // An inherited property survives the `delete` with which an instrumentation is turned off.
  const inherited = Object.getPrototypeOf(globalThis) as object
  if (versionedKey in inherited) return
  let versioned = globals[versionedKey]
  const hook = createHook(() => {
    const general = globals[generalKey]
    if (general === undefined) versioned = undefined
    return versioned?.[hookKey] ?? general?.[hookKey] ?? noTracing
  })
  const registration: Registration = { [hookKey]: hook }
  Reflect.deleteProperty(globals, versionedKey)
  Object.defineProperty(inherited, versionedKey, {
    configurable: true,
    get: () => registration,
    set(value: Registration) {
      versioned = value?.[hookKey] === hook ? undefined : value
    },
  })
}

function createHook(tracing: () => TracingHook): TracingHook {
  // Prisma reads `action` again while it runs the merged reads of several callers in one local
  // transaction. The context must not change then.
  let isAboutToSend = false
  // The loader merges the `findUnique` calls of all callers. One in the work of a barrier may run in
  // the barrier's transaction, so the loader sees another action while it decides.
  let unmergedQuery: object | undefined

  function bindQuery(query: { readonly action?: unknown }): void {
    const [{ action }, context] = [query, currentContext()]
    if (scopeOf(context)?.isOpen === true && String(action).startsWith('findUnique')) {
      unmergedQuery = query
      queueMicrotask(() => (unmergedQuery = undefined))
    }
    Object.defineProperty(query, 'action', {
      get() {
        if (query === unmergedQuery) return 'findFirst'
        if (isAboutToSend) enterContext(context)
        isAboutToSend = false
        return action
      },
    })
  }

  return {
    isEnabled: () => tracing().isEnabled(),
    getActiveContext: () => tracing().getActiveContext(),
    dispatchEngineSpans: (...args) => tracing().dispatchEngineSpans(...args),
    getTraceParent(context) {
      isAboutToSend = true
      unmergedQuery = undefined
      return tracing().getTraceParent(context)
    },
    runInChildSpan(span, run) {
      const name = typeof span === 'object' ? span.name : undefined
      // Only the client's own spans count, because its engine may have kept the hook.
      if (name === 'serialize' || name === 'transaction') shared[calledKey] = true
      const result = tracing().runInChildSpan(span, run)
      // The span of an interactive transaction calls `getTraceParent` too, but sends no query.
      isAboutToSend = false
      if (name === 'serialize') bindQuery(result as object)
      return result
    },
  }
}
