/** Resources that the handlers of an application share, such as a database pool. */
import { checkOptionNames, describeError, type OptionNames } from '@settee/kit/internal'
import { checkContext } from './check-context.ts'
import { badOption, bootError } from './errors.ts'
import {
  applicationContext,
  defineModule,
  type AppContext,
  type Module,
  type Shared,
} from './module.ts'

/** The argument of {@link defineResource}. */
export interface ResourceDefinition<Value> {
  /** The name in messages, in the start-up report and in `dependsOn`. */
  readonly name: string
  /** Creates the value, once for each running application. It must not return a promise. */
  create(ctx: AppContext): Value
  /** Prepares the value, for example by connecting. Its users start after it has resolved. */
  start?(value: Value, signal: AbortSignal): unknown
  /**
   * Releases the value, even if the start has failed. It is called after all running work has ended
   * and all modules have stopped, so it cannot use Settee's clients.
   */
  stop?(value: Value): unknown
  /** The time limit of `start`, in ms. Default 60,000. */
  readonly startTimeoutMs?: number
}

const shareBrand: unique symbol = Symbol.for('settee.resource')

/** A value that handlers share; created by {@link defineResource}. */
export interface Resource<Value> extends Module {
  readonly [shareBrand]: (ctx: AppContext) => Value
}

const definitionNames: OptionNames<ResourceDefinition<unknown>> = {
  name: true,
  create: true,
  start: true,
  stop: true,
  startTimeoutMs: true,
}

/**
 * Defines a value that all handlers of an application share, and that is closed at shutdown.
 *
 * ```ts
 * const pool = defineResource({
 *   name: 'pool',
 *   create(ctx) {
 *     const pool = new pg.Pool().on('error', (error) => ctx.log.warn(error))
 *     return at(transactions(ctx), pool)
 *   },
 *   stop: (pool) => pool.end(),
 * })
 * serve(stockContract, fromContext((ctx) => {
 *   const db = resourceOf(ctx, pool)
 *   return { reserve: ({ sku }) => db.query(reserve, [sku]) }
 * }))
 * ```
 *
 * The first {@link resourceOf} creates it. `app.use(pool)` creates it at the start in any case.
 *
 * @throws SETTEE_BOOT_BAD_OPTION.
 */
export function defineResource<Value>(definition: ResourceDefinition<Value>): Resource<Value> {
  checkOptionNames('defineResource()', definition, definitionNames, badOption)
  const { name, startTimeoutMs } = definition
  if (typeof name !== 'string' || name === '' || typeof definition.create !== 'function')
    throw badOption('defineResource() needs a name and the function create')
  const key = Symbol(name)
  const share = (ctx: AppContext): Value =>
    ctx.share(key, () => createShared(ctx, definition, module)).value
  const module = defineModule({
    name,
    summary: 'A shared resource.',
    dependsOn: [],
    ...(startTimeoutMs !== undefined && { startTimeoutMs }),
    create(ctx) {
      share(ctx)
      return {}
    },
  })
  return { ...module, [shareBrand]: share }
}

/**
 * Returns the application's value of a resource, and creates it at first use.
 *
 * @throws SETTEE_BOOT_BAD_MODULE if a resource with `start` is first used after the start began;
 *   SETTEE_BOOT_DEPENDENCY_CYCLE.
 */
export function resourceOf<Value>(ctx: AppContext, resource: Resource<Value>): Value {
  checkContext('resourceOf()', ctx)
  if (typeof resource?.[shareBrand] !== 'function')
    throw badOption('resourceOf() needs the result of defineResource() as its second argument')
  return resource[shareBrand](ctx)
}

/** The resources whose `create` is running, outermost first. */
const creating: ResourceDefinition<unknown>[] = []

function createValue<Value>(ctx: AppContext, definition: ResourceDefinition<Value>): Value {
  if (creating.includes(definition)) {
    const cycle = [...creating.slice(creating.indexOf(definition)), definition].map(
      ({ name }) => name,
    )
    throw bootError(
      'SETTEE_BOOT_DEPENDENCY_CYCLE',
      `resources use each other in a cycle: ${cycle.map((name) => `"${name}"`).join(' -> ')}; move one call of resourceOf() from create() to the code that needs the value`,
      { details: { cycle } },
    )
  }
  creating.push(definition)
  try {
    return definition.create(applicationContext(ctx))
  } finally {
    creating.pop()
  }
}

function createShared<Value>(
  ctx: AppContext,
  definition: ResourceDefinition<Value>,
  resource: Module,
): Shared<{ readonly value: Value }> {
  const { name } = definition
  if (definition.start !== undefined && ctx.startup.phase !== 'creating') {
    throw bootError(
      'SETTEE_BOOT_BAD_MODULE',
      `resource "${name}" is first used after the start began, so nothing would wait for its start(); add it to the application with use()`,
    )
  }
  const value = createValue(ctx, definition)
  if (value instanceof Promise) {
    value.catch(() => {})
    throw badOption(
      `create() of resource "${name}" returned a promise; return the value itself, and connect it in start()`,
    )
  }
  const start = async (): Promise<void> => {
    try {
      await definition.start!(value, ctx.startup.signal)
    } catch (cause) {
      throw bootError(
        'SETTEE_BOOT_START_FAILED',
        `resource "${name}" failed to start: ${describeError(cause)}; fix the cause, and start again`,
        { cause, details: { resource: name } },
      )
    }
  }
  const stop = async (): Promise<void> => {
    await definition.stop?.(value)
  }
  return {
    name,
    resource,
    value: { value },
    instance: { ...(definition.start && { start }), stop },
  }
}
