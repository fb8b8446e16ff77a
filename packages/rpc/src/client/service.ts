/**
 * A service that is called: the addresses that are given or that the registry pushes, one
 * {@link Endpoint} each, and the {@link Providers} of each of its methods.
 */
import type { Clock, SetteeError } from '@settee/kit'
import { parseAddress } from '@settee/wire'
import type { Balancer } from './balancer.ts'
import type { Endpoints } from './endpoints.ts'
import { decodeMethods } from '../protocol.ts'
import { Providers, type Member, type ServiceState } from './providers.ts'
import { RetryBudget } from './retry-budget.ts'

export interface ServiceOptions {
  readonly serviceName: string
  readonly balancer: Balancer
  readonly endpoints: Endpoints
  readonly clock: Clock
  /** Why the registry cannot be asked at the moment. */
  readonly findOutage: () => SetteeError | undefined
}

/**
 * An address with what the registry says about it, such as `127.0.0.1:12200?app_name=stock`. One
 * with parameters but without `settee=1` is a provider of another make, such as SOFARPC.
 */
export type ProviderUrl = string

export class Service implements ServiceState {
  readonly serviceName: string
  readonly balancer: Balancer
  readonly clock: Clock
  readonly members: Map<string, Member> = new Map()
  readonly retryBudget: RetryBudget = new RetryBudget()
  lastError: SetteeError | undefined
  isClosed = false
  kept: ReadonlySet<ProviderUrl> = new Set()
  readonly #endpoints: Endpoints
  readonly #findOutage: () => SetteeError | undefined
  readonly #byMethod = new Map<string, Providers>()
  #bad: ReadonlySet<ProviderUrl> = new Set()

  constructor({ serviceName, balancer, endpoints, clock, findOutage }: ServiceOptions) {
    this.serviceName = serviceName
    this.balancer = balancer
    this.clock = clock
    this.#endpoints = endpoints
    this.#findOutage = findOutage
  }

  get outage(): SetteeError | undefined {
    return this.#findOutage()
  }

  /** The providers that have a method. */
  providersOf(methodName: string): Providers {
    const known = this.#byMethod.get(methodName)
    if (known !== undefined) return known
    const providers = new Providers(this, methodName)
    this.#byMethod.set(methodName, providers)
    return providers
  }

  /**
   * Takes over the new list: opens what is new, gives back what is gone, and learns what else has
   * changed. Returns what has no address in it, once; the others are not affected.
   */
  update(
    urls: readonly ProviderUrl[],
    kept: ReadonlySet<ProviderUrl> = new Set(),
  ): readonly ProviderUrl[] {
    this.kept = kept
    const { good = [], bad = [] } = Object.groupBy(urls, (url) =>
      parseAddress(addressOf(url)) === undefined ? 'bad' : 'good',
    )
    const wanted = new Map(good.map((url) => [addressOf(url), url]))
    for (const [address, { endpoint }] of this.members) {
      if (wanted.has(address)) continue
      this.members.delete(address)
      this.#endpoints.giveBack(endpoint, this.#onChange)
    }
    for (const [address, url] of wanted) {
      const known = this.members.get(address)
      known?.endpoint.retryNow()
      if (known?.url === url) continue
      const endpoint = this.#endpoints.take(address, isSetteeUrl(url), this.#onChange)
      this.members.set(address, { url, endpoint, methods: methodsOf(url) })
    }
    this.#refresh()
    const news = bad.filter((url) => !this.#bad.has(url))
    this.#bad = new Set(bad)
    return news
  }

  /** Gives all endpoints back; callers that wait fail. */
  close(): void {
    this.isClosed = true
    this.update([])
  }

  readonly #onChange = (error: SetteeError | undefined): void => {
    if (error !== undefined) this.lastError = error
    this.#refresh()
  }

  #refresh(): void {
    for (const providers of this.#byMethod.values()) providers.refresh()
  }
}

function addressOf(url: ProviderUrl): string {
  return url.replace(/^\w+:\/\//, '').replace(/[/?].*$/, '')
}

/** An address that was written down by hand has no parameters. */
function isSetteeUrl(url: ProviderUrl): boolean {
  return !url.includes('?') || /[?&]settee=/.test(url)
}

/** Providers of another make do not list their methods in this way. */
function methodsOf(url: ProviderUrl): ReadonlySet<string> | undefined {
  const methods = new URLSearchParams(url.replace(/^[^?]*/, '')).get('methods')
  return methods === null ? undefined : new Set(decodeMethods(methods))
}
