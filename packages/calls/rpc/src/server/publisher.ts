/** Publishes the services of a server in the registry, and withdraws them when the server stops. */
import type { MetadataInfo, RpcRegistry } from '@settee/discovery/internal'
import {
  sleep,
  type Clock,
  type Contract,
  type Identity,
  type SetteeError,
} from '@settee/kit/internal'
import type { Publication } from '@settee/registry/internal'
import type { Listener } from '@settee/wire/internal'
import { rpcError } from '../errors.ts'
import { encodeMethods, rpcServiceOf } from '../registration.ts'
import { expiringProofsParameter, writeAttributes } from '../routing/attributes.ts'
import {
  addressToAnnounce,
  isOnlyLocallyReachable,
  parseAdvertise,
  type AdvertisedAddress,
} from './announcement.ts'
import type { ServedService, ServedServices } from './served-services.ts'

export interface PublisherOptions {
  readonly application: string
  readonly identity?: Identity
  readonly registry?: RpcRegistry
  readonly host?: string
  readonly advertise?: string
  readonly weight: number
  readonly warmUpMs: number
  readonly tag: string
  readonly zone?: string
  readonly listener: Pick<Listener, 'ip' | 'port' | 'address'>
  readonly services: ServedServices
  readonly clock: Clock
  readonly report: (error: SetteeError) => void
}

/** How long calls may still arrive after the last publication was withdrawn, in ms. */
const deregistrationDelayMs = 100

export class Publisher {
  readonly #options: PublisherOptions
  readonly #advertised: AdvertisedAddress | undefined
  readonly #publications: Publication[] = []
  #hasReportedUnreachable = false
  #addRevision: Promise<(info: MetadataInfo) => void> | undefined

  constructor(options: PublisherOptions) {
    const { advertise } = options
    this.#options = options
    this.#advertised = advertise === undefined ? undefined : parseAdvertise(advertise)
  }

  /** Withdraws all services, and resolves when callers have had time to learn of it. */
  async withdrawAll(): Promise<void> {
    const publications = this.#publications.splice(0)
    await Promise.all(publications.map((publication) => publication.withdraw()))
    if (publications.length > 0) await sleep(deregistrationDelayMs, this.#options.clock)
  }

  publish({ contract, methods }: ServedService): void {
    const { registry, application, identity, clock, weight, warmUpMs, tag } = this.#options
    const { zone = identity?.zone ?? '' } = this.#options
    if (registry === undefined) return
    const parameters = new URLSearchParams({
      rpcVer: '51403',
      serialization: serializationOf(contract),
      ...writeAttributes({
        weight,
        warmUpMs,
        zone,
        tag,
        startTime: String(Math.floor(clock.now())),
      }),
      app_name: application,
      p: '1',
      v: '4.0',
      settee: '1',
      [expiringProofsParameter]: '2',
      methods: encodeMethods(methods.keys()),
      ...(identity !== undefined && attributesOf(identity)),
    })
    const describe = (registryHost: string): string =>
      `${this.#addressToAnnounce(registryHost)}?${parameters.toString()}`
    const service = { ...rpcServiceOf(contract), serveMetadata: this.#serveMetadata }
    this.#publications.push(registry.publish(service.dataId, describe, service))
  }

  readonly #serveMetadata = async (info: MetadataInfo): Promise<void> => {
    this.#addRevision ??= import('../dubbo/metadata-service.ts').then(({ serveMetadata }) =>
      serveMetadata(this.#options),
    )
    const addRevision = await this.#addRevision
    addRevision(info)
  }

  #addressToAnnounce(registryHost: string): string {
    const { ip, port, address } = this.#options.listener
    const { host = '127.0.0.1' } = this.#options
    if (
      this.#advertised === undefined &&
      isOnlyLocallyReachable(ip, registryHost) &&
      !this.#hasReportedUnreachable
    ) {
      this.#hasReportedUnreachable = true
      this.#options.report(
        rpcError(
          'SETTEE_RPC_UNREACHABLE',
          `callers on other machines cannot reach ${address}, where rpc listens; set ` +
            '`host` and `allowRemote`, or `advertise`',
        ),
      )
    }
    return addressToAnnounce({ host, ip, port }, this.#advertised, registryHost)
  }
}

/** SOFARPC's name for the serialization in which a contract's methods are declared. */
function serializationOf({ methods }: Contract): string {
  const formats = Object.values(methods).map(({ encoding }) => encoding?.format)
  if (formats.includes('java')) return 'hessian2'
  return formats.includes('protobuf') ? 'protobuf' : 'json'
}

/** The non-empty attributes of the process, for the registry. */
function attributesOf({ namespace, version, labels }: Identity): Readonly<Record<string, string>> {
  const labelEntries = Object.entries(labels).map(([name, value]) => [`label.${name}`, value])
  const attributeEntries = [['namespace', namespace], ['app_version', version], ...labelEntries]
  return Object.fromEntries(attributeEntries.filter(([, value]) => value !== ''))
}
