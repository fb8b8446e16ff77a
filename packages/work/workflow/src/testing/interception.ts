/**
 * Notices when watched code calls a source of nondeterminism. Globals are replaced only while that
 * code is on the stack. So fake timers can come and go, and an ORM that compares a column's type
 * with `Date` finds the real one.
 */
import { promiseHooks } from 'node:v8'
import { callWithContext, currentContext, type RequestContext } from '@settee/kit/internal'
import { findCallSite } from './call-site.ts'
import { Patches, replaceNamedExports, type Callable } from './patches.ts'
import { sources, type Source } from './sources.ts'

export type CallListener = (call: string, place: string, replacement: string) => void

type Trap = (...args: never[]) => unknown

const listenerKey = Symbol('settee.nondeterminismListener')
type WatchedContext = RequestContext & { readonly [listenerKey]?: CallListener | undefined }

/** The consoles of Jest and Vitest read the clock. */
const consoleKeys = ['debug', 'dir', 'error', 'info', 'log', 'table', 'trace', 'warn']
const globals = new Patches()
const wrappers = new WeakMap<Callable, Callable>()
const originals = new WeakMap<Callable, Callable>()
let isPatched = false
let stopHooks: (() => void) | undefined

/** Calls `run`, and reports its calls to `listener`, also those after an `await`. */
export function callWatched<Result>(listener: CallListener, run: () => Result): Result {
  stopHooks ??= startInterception()
  const wasPatched = isPatched
  setPatched(true)
  try {
    return callWithListener(listener, run)
  } finally {
    setPatched(wasPatched)
  }
}

/** Returns a function that may use the clock, as may the work that it starts. */
export function exempt(original: Callable): Callable {
  return function (this: unknown, ...args) {
    return callWithListener(undefined, () => Reflect.apply(original, this, args))
  }
}

export function stopInterception(): void {
  if (stopHooks === undefined) return
  stopHooks()
  stopHooks = undefined
  setPatched(false)
  replaceNamedExports((exported) => originals.get(exported) ?? exported)
}

function startInterception(): () => void {
  replaceNamedExports((exported, owner, key) => {
    const source = sources.find((one) => one.keys.includes(key) && one.owner() === owner)
    return source === undefined ? exported : wrap(exported, source, key)
  })
  return promiseHooks.createHook({
    before: () => setPatched(currentListener() !== undefined),
    after: () => setPatched(false),
  }) as () => void
}

function currentListener(): CallListener | undefined {
  return (currentContext() as WatchedContext)[listenerKey]
}

function callWithListener<Result>(listener: CallListener | undefined, run: () => Result): Result {
  const context: WatchedContext = { ...currentContext(), [listenerKey]: listener }
  return callWithContext(context, run)
}

function setPatched(isWanted: boolean): void {
  if (isPatched === isWanted) return
  isPatched = isWanted
  if (!isWanted) return globals.restore()
  for (const source of sources) {
    const owner = source.owner()
    for (const key of source.keys) globals.apply(owner, key, (one) => wrap(one, source, key))
  }
  for (const key of consoleKeys) globals.apply(console, key, exempt)
}

/** A proxy keeps the properties of the function, such as `Date.parse` or those of a mock. */
function wrap(original: Callable, { prefix, replacement }: Source, key: string): Callable {
  const known = originals.has(original) ? original : wrappers.get(original)
  if (known !== undefined) return known
  const intercept = <Result>(call: string, trap: Trap, run: () => Result): Result => {
    const listener = currentListener()
    if (listener === undefined) return run()
    return callWithListener(undefined, () => {
      const place = findCallSite(trap)
      if (place !== undefined) listener(call, place, replacement)
      return run()
    })
  }
  const apply = (_: Callable, self: unknown, args: unknown[]): unknown =>
    intercept(`${prefix}${key}()`, apply, () => Reflect.apply(original, self, args))
  const construct = (_: Callable, args: unknown[], target: object): object => {
    const newTarget = target === wrapper ? original : (target as Callable)
    const create = () => Reflect.construct(original, args, newTarget) as object
    return args.length > 0 ? create() : intercept(`new ${prefix}${key}()`, construct, create)
  }
  const wrapper: Callable = new Proxy(original, { apply, construct })
  wrappers.set(original, wrapper)
  originals.set(wrapper, original)
  return wrapper
}
