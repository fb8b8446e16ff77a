/** `@Serve`, `@Consume`, `@Job` and `@ReadinessCheck`: the decorators of methods that Settee calls. */
import { readinessCheck, type ReadinessCheckOptions } from '@settee/boot/internal'
import type { Contract, Methods } from '@settee/kit/internal'
import { consume, type ConsumeOptions, type Handler, type Topic } from '@settee/mq/internal'
import { serve, type HandlersOf, type ServeOptions } from '@settee/rpc/internal'
import { schedule } from '@settee/scheduler/internal'
import type {
  BatchOptions,
  DeclaredOptions,
  OptionName,
  HandlerFor,
  Job as JobDefinition,
} from '@settee/scheduler/internal'
import {
  checkDefinition,
  checkMethod,
  injectProperty,
  ownDeclarationsOf,
  type HandlerDeclaration,
  type TypedMethodDecorator,
} from './declarations.ts'
import { badDecorator } from './errors.ts'
import { RUNTIME, Runtime } from './runtime.ts'

/**
 * Serves a contract with the methods of a provider, as `serve` does. The class compiles only if it
 * implements every method of the contract.
 *
 * ```ts
 * @Injectable()
 * @Serve(stockContract)
 * class StockService {
 *   async reserve({ sku }: { sku: string }) { … }
 * }
 * ```
 */
export function Serve<Offered extends Methods>(
  contract: Contract<Offered>,
  options?: ServeOptions<NoInfer<Offered>>,
): (target: abstract new (...args: never[]) => HandlersOf<Offered>) => void {
  checkDefinition('@Serve()', 'defineContract()', contract)
  const methodKeys = Object.keys(contract.methods)
  return (target) => {
    if (typeof target !== 'function') throw badDecorator('@Serve works only on a class')
    declareHandler(target.prototype as object, {
      decorator: '@Serve',
      key: undefined,
      methodKeys,
      createModule(call) {
        const handlers = methodKeys.map((key) => [key, call.bind(undefined, key)])
        return serve(contract, Object.fromEntries(handlers) as HandlersOf<Offered>, options)
      },
    })
  }
}

/**
 * Calls the method for each message of a topic, as `consume` does. The group defaults to the
 * application's name. `onFailure` may be the name of another method of the class.
 *
 * ```ts
 * @Consume(orders, { group: 'mail' })
 * async confirm(order: Order, message: Message) { … }
 * ```
 */
export function Consume<Body>(
  topic: Topic<Body>,
  options?: Omit<ConsumeOptions<NoInfer<Body>>, 'onFailure'> & {
    readonly onFailure?: ConsumeOptions<NoInfer<Body>>['onFailure'] | string
  },
): TypedMethodDecorator<Handler<Body>> {
  checkDefinition('@Consume()', 'topic()', topic)
  return decorateHandler('@Consume', options, (handle, resolved) =>
    consume(topic, handle, resolved),
  )
}

/**
 * Declares a job and calls the method for each run or batch, as `schedule` does. `onFailure` may be
 * the name of another method of the class.
 *
 * ```ts
 * @Job('settle', { cron: '0 2 * * *' })
 * async settle(run: Run) { … }
 * ```
 */
export function Job<
  Payload = void,
  Result = unknown,
  Batch extends BatchOptions | undefined = undefined,
  Given extends OptionName = OptionName,
>(
  jobOrName: JobDefinition<Payload, Result> | string,
  options?: DeclaredOptions<Payload, Batch, Given, string>,
): TypedMethodDecorator<HandlerFor<Payload, Result, Batch>> {
  if (typeof jobOrName !== 'string') checkDefinition('@Job()', 'job() or a name', jobOrName)
  return decorateHandler('@Job', options, (handle, resolved) =>
    schedule<unknown>(jobOrName, resolved, handle),
  )
}

/**
 * Makes the method a readiness check, as `readinessCheck` does. It runs after all of Nest's init
 * hooks, and fails by throwing or by returning `false`. `name` defaults to `Class.method`.
 */
export function ReadinessCheck(
  options: Partial<Omit<ReadinessCheckOptions, 'check'>> = {},
): TypedMethodDecorator<(signal: AbortSignal) => unknown> {
  return decorateMethod('@ReadinessCheck', (handle, name) =>
    readinessCheck({ name, ...options, check: (_ctx, signal) => handle(signal) }),
  )
}

/** Replaces the name of a method in `onFailure` with a function that calls it. */
function decorateHandler(
  decorator: string,
  options: { readonly onFailure?: unknown } | undefined,
  createModule: (
    handle: (...args: unknown[]) => unknown,
    options: object,
  ) => ReturnType<HandlerDeclaration['createModule']>,
): TypedMethodDecorator<unknown> {
  const key = options?.onFailure
  if (typeof key !== 'string')
    return decorateMethod(decorator, (handle) => createModule(handle, options ?? {}))
  return decorateMethod(
    decorator,
    (handle, _name, call) =>
      createModule(handle, { ...options, onFailure: call.bind(undefined, key) }),
    [key],
  )
}

function decorateMethod(
  decorator: string,
  createModule: (
    handle: (...args: unknown[]) => unknown,
    name: string,
    call: Parameters<HandlerDeclaration['createModule']>[0],
  ) => ReturnType<HandlerDeclaration['createModule']>,
  otherKeys: readonly string[] = [],
): TypedMethodDecorator<unknown> {
  return (prototype, key, descriptor) => {
    checkMethod(decorator, prototype, key, descriptor)
    declareHandler(prototype, {
      decorator,
      key,
      methodKeys: [key, ...otherKeys],
      createModule: (call, className) =>
        createModule(call.bind(undefined, key), `${className}.${String(key)}`, call),
    })
  }
}

const runtimeKey = Symbol('handlers from SetteeModule.forRoot()')

function declareHandler(prototype: object, handler: HandlerDeclaration): void {
  ownDeclarationsOf(prototype).handlers.push(handler)
  injectProperty(prototype, runtimeKey, RUNTIME)
  // Nest calls the setter for every instance that it constructs, also in a lazy module.
  Object.defineProperty(prototype, runtimeKey, {
    configurable: true,
    set(this: object, runtime: unknown) {
      // In a testing module, `useMocker` may have supplied a mock.
      if (runtime instanceof Runtime) runtime.discovery.checkInstance(this)
    },
  })
}
