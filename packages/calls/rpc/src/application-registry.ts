/** The registry client of an application: Settee's own registry, or those of `--registry.url`. */
import type { AppContext, Shared } from '@settee/boot/internal'
import type { Registries, RpcRegistry } from '@settee/discovery/internal'
import { onNewToken } from '@settee/kit/internal'
import { createRegistryClient, findListCopies } from '@settee/registry/internal'
import { sidecarParameter } from './routing/attributes.ts'
import { readRegistryConfig } from './settings.ts'

export { readRegistryConfig, registrySettings } from './settings.ts'

export function createSharedRegistry(ctx: AppContext): Shared<RpcRegistry> {
  const { identity, clock, random, controlPlane, admission, meter } = ctx
  const { url, namespace, keepMs } = readRegistryConfig(ctx)
  const copies = findListCopies(ctx)
  const denials = new Map<object, string>()
  const notReadyReason = (): string | undefined => denials.values().next().value
  const options = {
    application: identity.name,
    ...(identity.zone !== '' && { zone: identity.zone }),
    ...(namespace !== '' && { namespace }),
    address: controlPlane.addressOf('registry'),
    clock,
    random,
    log: ctx.log.component('registry'),
    copies,
    rights: {
      proofFor: (audience: string) => ctx.access.proofFor(audience),
      onNewToken: (listener: () => void) => onNewToken(ctx.token, listener),
      denials,
    },
  }
  if (url.isEmpty) {
    const value = createRegistryClient(options)
    const stop = async (): Promise<void> => {
      value.close()
      await copies?.flush()
    }
    return { value, instance: { stop, notReadyReason } }
  }
  const loading = import('@settee/discovery/internal').then(({ connectRegistries }) =>
    connectRegistries({ ...options, urls: url.reveal(), keepMs, admission, meter }),
  )
  const value = deferRegistries(loading, options.log.error)
  const stop = async (): Promise<void> => {
    await value.close()
    await copies?.flush()
  }
  return {
    value,
    instance: {
      start: async () => {
        await loading
      },
      stop,
      notReadyReason,
    },
  }
}

/** Lists a sidecar as the only provider of every service. */
export function createSidecarRegistry(address: string): Pick<RpcRegistry, 'subscribe' | 'outage'> {
  return {
    outage: undefined,
    subscribe(_dataId, onChange) {
      onChange([`${address}?settee=1&${sidecarParameter}`], new Set())
      return { close() {} }
    },
  }
}

/** Returns a client that modules can use while the code for the registries is still loading. */
function deferRegistries(
  loading: Promise<Registries>,
  onError: (error: unknown) => void,
): Registries {
  let loaded: Registries | undefined
  // If the loading fails, the start of the application fails with its error.
  const settled = loading.then(
    (registries) => (loaded = registries),
    () => undefined,
  )
  const whenLoaded = <Result>(use: (registries: Registries) => Result) =>
    settled.then((registries) => registries && use(registries)).catch(onError)
  return {
    get isConnected() {
      return loaded?.isConnected === true
    },
    get outage() {
      return loaded?.outage
    },
    publish(...parameters) {
      const publication = whenLoaded((registries) => registries.publish(...parameters))
      const acknowledged = publication.then((one) => one?.acknowledged)
      acknowledged.catch(() => {})
      return { acknowledged, withdraw: async () => (await publication)?.withdraw() }
    },
    subscribe(...parameters) {
      const subscription = whenLoaded((registries) => registries.subscribe(...parameters))
      return { close: () => void subscription.then((one) => one?.close()) }
    },
    close: async () => (await settled)?.close(),
  }
}
