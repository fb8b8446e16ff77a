/** Applies an operator's drains, weights and blocks to publications. */
import { canonicalIpOf, parseEndpoint } from '../protocol/endpoint.ts'
import type { DataBox, PublisherRegister } from '../protocol/messages.ts'
import {
  addressOf,
  applicationsOf,
  instanceAddressOf,
  providerKeyOf,
  type ProviderName,
} from './drains.ts'

export interface Overrides {
  readonly drained?: readonly ProviderName[]
  readonly weights?: readonly (ProviderName & { readonly weight: number })[]
  /** Endpoints at these addresses are not listed, and clients at them receive no pushes. */
  readonly blockedIps?: readonly string[]
}

export class OverrideTable {
  readonly #drainedKeys: ReadonlySet<string>
  readonly #weights: ReadonlyMap<string, number>
  readonly #blockedIps: ReadonlySet<string>
  /** Those with a drain or a weight. The publications of the others need no closer look. */
  readonly #applications: ReadonlySet<string>

  constructor({ drained = [], weights = [], blockedIps = [] }: Overrides = {}) {
    this.#drainedKeys = new Set(drained.map(providerKeyOf))
    this.#weights = new Map(weights.map((one) => [providerKeyOf(one), one.weight]))
    this.#applications = new Set([...drained, ...weights].map(({ application }) => application))
    this.#blockedIps = new Set(blockedIps.map(canonicalIpOf))
  }

  /** Whether lists omit the publication. */
  isOmitted(register: PublisherRegister): boolean {
    return (
      this.isDrained(register) ||
      (this.#blockedIps.size > 0 && register.dataList.some(({ data }) => this.isBlocked(data)))
    )
  }

  isDrained(register: PublisherRegister): boolean {
    return (
      this.#concerns(register) &&
      applicationsOf(register).some((application) =>
        register.dataList.some(({ data }) =>
          this.#drainedKeys.has(providerKeyOf({ application, address: data })),
        ),
      )
    )
  }

  #concerns(register: PublisherRegister): boolean {
    const applications = this.#applications
    return applications.size > 0 && applicationsOf(register).some((one) => applications.has(one))
  }

  /** @param address an IP address, `ip:port`, or the URL of an endpoint. */
  isBlocked(address: string): boolean {
    if (this.#blockedIps.size === 0) return false
    const ipv4 = /^(?:\w+:\/\/)?(\d+\.[\d.]+):/.exec(address)?.[1]
    if (ipv4 !== undefined) return this.#blockedIps.has(ipv4)
    const text = instanceAddressOf(address)
    // The address of a connection has no brackets around an IPv6 address, so try both readings.
    const hosts = [text.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1'), text]
    return hosts.some((host) => this.#blockedIps.has(canonicalIpOf(host)))
  }

  /** Returns the weight that an operator has set for an endpoint. */
  weightOf(application: string, url: string): number | undefined {
    return this.#weights.get(providerKeyOf({ application, address: url }))
  }

  /** Returns the weight that an operator has set for an entry of a publication. */
  findWeight(register: PublisherRegister, url: string): number | undefined {
    const weights = applicationsOf(register).map((application) => this.weightOf(application, url))
    return weights.find((weight) => weight !== undefined)
  }

  /** Returns the entries of a publication as subscribers receive them. */
  dataListOf(register: PublisherRegister): readonly DataBox[] {
    const { dataList } = register
    if (!this.#concerns(register)) return dataList
    const weights = dataList.map(({ data }) => this.findWeight(register, data))
    if (weights.every((weight) => weight === undefined)) return dataList
    return dataList.map(({ data }, i) => ({ data: withWeight(data, weights[i]) }))
  }
}

/** Leaves the other parameters as they are, because Java clients do not decode them. */
function withWeight(url: string, weight: number | undefined): string {
  if (weight === undefined || parseEndpoint(url) === undefined) return url
  // A weight must not send calls to an instance that its Nacos client has taken out of service.
  if (/[?&]nacos\.(enabled|healthy)=false(&|$)/.test(url)) return url
  const address = addressOf(url)
  const query = url
    .slice(address.length)
    .replaceAll(/(^\?|&)(weight|_WEIGHT)=[^&]*/g, `$1$2=${weight}`)
  if (/(^\?|&)weight=/.test(query)) return `${address}${query}`
  return `${address}${query.length > 1 ? `${query}&` : '?'}weight=${weight}`
}
