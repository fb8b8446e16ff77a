/** A list of endpoints that serve the same requests, with the balancing of `rpc`. */
import { accessNameOf } from '@settee/kit/internal'
import { parseEndpoint } from '@settee/registry/internal'
import {
  defaultRouting,
  readAttributes,
  RetryBudget,
  Router,
  type RoutedProvider,
} from '@settee/rpc/internal/routing'
import { formatAddress } from '@settee/wire/internal'
import { Endpoint, type EndpointOwner } from './endpoint.ts'
import type { ResolvedEndpoint } from './resolver.ts'

export interface Member extends RoutedProvider<Endpoint> {
  readonly url: string
}

export class Cluster {
  /** The service or address that the cluster stands for; empty for static endpoints. */
  readonly name: string
  router: Router<Member>
  readonly retryBudget: RetryBudget = new RetryBudget()
  /** Called after the next list, once each. */
  readonly waiters: Set<() => void> = new Set()
  members: readonly Member[] = []
  /** Whether any member has a tag. If not, the tag of a request need not be read. */
  hasTags = false
  /** False until the first list has arrived. */
  isResolved = false
  lastUsedMs: number
  /** The contract for which the latest request to this cluster had the sidecar's proof. */
  provenContract?: string | undefined
  stopWatching: (() => void) | undefined
  readonly #upstream: EndpointOwner

  constructor(upstream: EndpointOwner, name: string) {
    this.name = name
    this.#upstream = upstream
    this.lastUsedMs = upstream.runtime.clock.monotonic()
    this.router = this.#createRouter()
  }

  update(list: readonly ResolvedEndpoint[]): void {
    const previous = new Map(this.members.map((member) => [member.endpoint.address, member]))
    const members = new Map<string, Member>()
    const nowMs = this.isResolved ? this.#upstream.runtime.clock.monotonic() : -Infinity
    for (const { url, isKept = false } of list) {
      const parsed = parseEndpoint(url)
      if (parsed === undefined) continue
      const address = formatAddress(parsed.host, parsed.port)
      if (members.has(address)) continue
      const known = previous.get(address)
      previous.delete(address)
      const isSame = known?.url === url && known.isKept === isKept
      const attributes = readAttributes(new URLSearchParams(parsed.metadata))
      const endpoint = known?.endpoint ?? this.#createEndpoint(parsed)
      const isSameRun = known?.attributes.startTime === attributes.startTime
      const joinedAtMs = isSameRun ? known.joinedAtMs : nowMs
      members.set(address, isSame ? known : { url, isKept, endpoint, attributes, joinedAtMs })
    }
    for (const { endpoint } of previous.values()) endpoint.retire()
    this.members = [...members.values()]
    this.hasTags = this.members.some(({ attributes }) => attributes.tag !== '')
    this.isResolved = true
    this.router.invalidate()
    this.#wakeWaiters()
  }

  /** Applies new settings of the upstream. The list and the results of health checks stay. */
  renew(): void {
    this.router = this.#createRouter()
    this.#replace(() => true)
  }

  close(): void {
    this.stopWatching?.()
    for (const { endpoint } of this.members) endpoint.retire()
    this.#wakeWaiters()
  }

  /** Running requests finish on the connections of the old endpoints. */
  #replace(isOutdated: (endpoint: Endpoint) => boolean): void {
    this.members = this.members.map((member) => {
      const { endpoint } = member
      if (!isOutdated(endpoint)) return member
      endpoint.retire()
      return { ...member, endpoint: this.#createEndpoint(endpoint, endpoint) }
    })
    this.router.invalidate()
  }

  #createEndpoint(
    { host, port }: { host: string; port: number },
    predecessor?: Endpoint,
  ): Endpoint {
    return new Endpoint(this.#upstream, host, port, {
      onChange: () => this.router.invalidate(),
      onOutdated: (outdated) => this.#replace((endpoint) => endpoint === outdated),
      isJoining: this.members.length > 0,
      listContracts: () => this.#listContracts(),
      predecessor,
    })
  }

  #listContracts(): readonly string[] {
    const { runtime, config } = this.#upstream
    if (runtime.addsProofs !== true) return []
    const name = config.source.kind === 'registry' ? accessNameOf(this.name) : config.name
    return [this.provenContract ?? '', name]
  }

  #createRouter(): Router<Member> {
    const { runtime, config } = this.#upstream
    const { balancing, ejectionMs } = config
    const ejection = { ejectionMs, ejectsFailing: ejectionMs > 0, ejectsSlow: ejectionMs > 0 }
    const routing = { ...defaultRouting, ...ejection, balancing, preferredZone: runtime.zone }
    return new Router<Member>(
      {
        routing,
        random: runtime.random,
        onOutlier(event) {
          const { endpoint } = event.item
          const subject = `the endpoint ${endpoint.address} of the upstream "${config.name}"`
          endpoint.outlierProblem = event.kind === 'returned' ? undefined : event.problem
          if (event.kind === 'returned') runtime.log.info(`${subject} gets requests again`)
          else runtime.log.warn(`${subject} is ejected for ${event.pauseMs} ms: ${event.problem}`)
        },
      },
      () => this.members,
    )
  }

  #wakeWaiters(): void {
    const waiters = [...this.waiters]
    this.waiters.clear()
    for (const wake of waiters) wake()
  }
}
