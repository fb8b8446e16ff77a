/** Counts the lazy writes of one Prisma client. */
import { override } from '../caller-context.ts'
import { hookMethod, type Method } from '../guard/handles.ts'
import { countsWrites, expectStart, writeVerbOf } from './unstarted-write.ts'

interface Operation {
  readonly model?: string
  readonly action: string
  readonly args?: { readonly where?: unknown; readonly data?: unknown; readonly select?: unknown }
}

interface PrismaInternals {
  readonly _originalClient?: PrismaInternals
  readonly _createPrismaPromise?: Method
}

const writeAction = /^(?:create|update|upsert|delete)/
const trackedClients = new WeakSet<object>()

/** Also covers the clients that `$extends` and `$transaction` derive. */
export function trackPrismaClient(anyClient: object): void {
  const client = (anyClient as PrismaInternals)._originalClient ?? (anyClient as PrismaInternals)
  const createPromise = client._createPrismaPromise
  if (createPromise === undefined || trackedClients.has(client)) return
  trackedClients.add(client)
  let latest: { readonly operation: Operation; readonly onStart: () => void } | undefined
  override(client, '_createPrismaPromise', (run: unknown, operation?: Operation) => {
    const promise = createPromise(run, operation) as object
    if (operation === undefined || !writeAction.test(operation.action)) return promise
    if (latest !== undefined && continues(latest.operation, operation)) latest.onStart()
    const onStart = expectStart('Prisma', `${operation.model}.${operation.action}`)
    latest = onStart && { operation, onStart }
    return watch(promise, onStart)
  })
  for (const name of ['$executeRaw', '$executeRawUnsafe', '$queryRaw', '$queryRawUnsafe'])
    hookMethod(client, name, (method) => trackRaw(name, method))
  hookMethod(client, '_createItxClient', trackInteractive)
}

/** The fluent API, as in `update(…).author()`, drops its first promise for one with a `select`. */
function continues(first: Operation, { model, action, args }: Operation): boolean {
  const hasSameRows = first.args?.where === args?.where && first.args?.data === args?.data
  return first.model === model && first.action === action && hasSameRows && Boolean(args?.select)
}

function trackRaw(name: string, method: Method): Method {
  return function (this: object, first: unknown, ...rest: unknown[]) {
    const promise = method.call(this, first, ...rest) as object
    const strings = (Object(first) as { readonly strings?: unknown }).strings ?? first
    const isWrite =
      name.startsWith('$execute') || writeVerbOf(Array.isArray(strings) ? strings[0] : strings)
    return isWrite ? watch(promise, expectStart('Prisma', name)) : promise
  }
}

/** The client of an interactive transaction has its own factory, which cannot be replaced. */
function trackInteractive(createClient: Method): Method {
  const trackModel = (name: string, model: object): object =>
    new Proxy(model, {
      get(target, action) {
        const method: unknown = Reflect.get(target, action)
        if (typeof method !== 'function' || !writeAction.test(String(action))) return method
        return function (this: unknown, ...args: unknown[]) {
          const result: unknown = method.apply(this, args)
          // A method of an extension may return anything.
          if (Reflect.get(Object(result), Symbol.toStringTag) !== 'PrismaPromise') return result
          return watch(result as object, expectStart('Prisma', `${name}.${String(action)}`))
        }
      },
    })
  return function (this: object, ...args: unknown[]) {
    const client = createClient.apply(this, args) as object
    if (!countsWrites()) return client
    return new Proxy(client, {
      get(target, key) {
        const value: unknown = Reflect.get(target, key)
        const isModel = typeof key === 'string' && /^[a-z]/i.test(key) && typeof value === 'object'
        return isModel && value !== null ? trackModel(key, value) : value
      },
    })
  }
}

/** Reading any member counts as the start: `then`, a relation, or what `$transaction` reads. */
function watch(promise: object, onStart: (() => void) | undefined): object {
  if (onStart === undefined) return promise
  return new Proxy(promise, {
    get(target, key) {
      if (typeof key === 'string') onStart()
      return Reflect.get(target, key) as unknown
    },
  })
}
