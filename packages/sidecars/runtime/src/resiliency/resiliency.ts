/** Finds the policy that the `Resiliency` resources give to an application or a component. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { AppContext } from '@settee/boot/internal'
import type { GrpcMethod } from '@settee/grpc/internal/server'
import { type LruCache, createLruCache } from '@settee/kit/internal/lru-cache'
import type { BuildingBlock } from '../block.ts'
import type { Resource } from '../config/model.ts'
import { CountingBreaker } from './breaker.ts'
import { Policy } from './policy.ts'
import { defaultBreakerCount, readResiliency } from './spec.ts'
import type { PolicyNames, ResiliencySpec } from './spec.ts'

/** As in the names of default policies, such as `DefaultPubsubComponentInboundRetryPolicy`. */
type ComponentType = 'Binding' | 'Configuration' | 'Lock' | 'Pubsub' | 'Statestore'

/** The applications whose circuit breakers are remembered. */
const maxAppCount = 1000

export class Resiliency {
  readonly #ctx: AppContext
  readonly #spec: ResiliencySpec
  readonly #isUsed: boolean
  readonly #stopping = new AbortController()
  readonly #requests = new AsyncLocalStorage<{ readonly signal: AbortSignal }>()
  /** By app id and method. */
  readonly #appPolicies = createLruCache<string, LruCache<string, Policy>>(maxAppCount)
  readonly #noPolicy: Policy

  /** @throws SETTEE_RUNTIME_BAD_OPTION. */
  constructor(ctx: AppContext, resources: readonly Resource[]) {
    const own = resources.filter(({ kind }) => kind === 'Resiliency')
    this.#ctx = ctx
    this.#spec = readResiliency(own, ctx.log.warn)
    this.#isUsed = own.length > 0
    this.#noPolicy = this.#create('', { timeout: '', retry: '', circuitBreaker: '' })
  }

  /** Each call creates a circuit breaker, so call it once for a component and a direction. */
  forComponent(name: string, type: ComponentType, direction: 'Inbound' | 'Outbound'): Policy {
    const names =
      this.#spec.components.get(name)?.[direction] ??
      this.#findDefaults(`${type}Component${direction}`, `Component${direction}`, 'Component')
    const target = `component "${name}"`
    return this.#create(direction === 'Inbound' ? `the handler of ${target}` : target, names)
  }

  /** As in Dapr, each method has its own circuit breaker. */
  forApp(id: string, method: string): Policy {
    if (!this.#isUsed) return this.#noPolicy
    const names = this.#spec.apps.get(id)
    const methods = remember(this.#appPolicies, id, () =>
      createLruCache<string, Policy>(names?.breakerCount ?? defaultBreakerCount),
    )
    return remember(methods, method, () =>
      this.#create(
        `${JSON.stringify(method.slice(0, 200))} of ${JSON.stringify(id.slice(0, 200))}`,
        names ?? this.#findDefaults('App'),
      ),
    )
  }

  /** Returns the block's routes and methods, whose retries then end when their caller has left. */
  watchCallers(block: BuildingBlock): BuildingBlock {
    if (!this.#isUsed) return block
    const requests = this.#requests
    const watch = (method: GrpcMethod): GrpcMethod =>
      'unary' in method
        ? { ...method, unary: (bytes, call) => requests.run(call, () => method.unary(bytes, call)) }
        : method
    const methods = Object.entries(block.grpcMethods ?? {})
    return {
      httpRoutes: (block.httpRoutes ?? []).map((route) => ({
        ...route,
        handle: (request) => requests.run(request, () => route.handle(request)),
      })),
      grpcMethods: Object.fromEntries(methods.map(([path, method]) => [path, watch(method)])),
      findGrpcMethod(path, call) {
        const method = block.findGrpcMethod?.(path, call)
        if (method === undefined || !('stream' in method)) return method
        return { stream: (stream) => requests.run(call, () => method.stream(stream, call)) }
      },
    }
  }

  /** Ends all retries. */
  stop(): void {
    this.#stopping.abort()
  }

  /** @param levels the most specific first. */
  #findDefaults(...levels: readonly string[]): PolicyNames {
    const find = (kind: keyof PolicyNames, word: string): string =>
      [...levels, '']
        .map((level) => `Default${level}${word}Policy`)
        .find((name) => this.#spec[kind].has(name)) ?? ''
    return {
      timeout: find('timeout', 'Timeout'),
      retry: find('retry', 'Retry'),
      circuitBreaker: find('circuitBreaker', 'CircuitBreaker'),
    }
  }

  #create(target: string, names: PolicyNames): Policy {
    const { clock, log } = this.#ctx
    const breaker = this.#spec.circuitBreaker.get(names.circuitBreaker)
    const report = (state: string): void => {
      if (state === 'open') log.warn(`the circuit breaker for ${target} has opened`)
      if (state === 'closed') log.info(`the circuit breaker for ${target} has closed`)
    }
    return new Policy(this.#ctx, {
      target,
      timeoutMs: this.#spec.timeout.get(names.timeout) || undefined,
      retry: this.#spec.retry.get(names.retry),
      breaker: breaker && new CountingBreaker(breaker, clock, report),
      findSignal: () => {
        const request = this.#requests.getStore()
        return AbortSignal.any([this.#stopping.signal, ...(request ? [request.signal] : [])])
      },
    })
  }
}

function remember<Value extends {}>(
  cache: LruCache<string, Value>,
  key: string,
  create: () => Value,
): Value {
  const value = cache.get(key) ?? create()
  cache.set(key, value)
  return value
}
