/** The handlers that drain and undrain an instance. */
import { bootError, type ApiHandlers } from '@settee/boot'
import type { Clock } from '@settee/kit'
import type { Provider, registryApi } from '../api.ts'
import { providerKeyOf, type ProviderName } from '../core/drains.ts'
import { registryError } from '../errors.ts'
import type { RegistryServer } from '../server/server.ts'
import type { StoredDrains } from '../server/stored-drains.ts'
import { listApplications } from './applications.ts'

type Handlers = Pick<ApiHandlers<typeof registryApi.methods>, 'drains' | 'drain' | 'undrain'>

/** The number of addresses or services that an error message lists. */
const maxNamesInMessage = 5

export function createDrainHandlers(
  server: RegistryServer,
  stored: StoredDrains,
  clock: Clock,
): Handlers {
  const providersOf = (application: string): readonly Provider[] =>
    listApplications(server.data, application)[0]?.providers ?? []
  return {
    drains() {
      const applications = stored.all.length === 0 ? [] : listApplications(server.data)
      const registeredKeys = new Set(
        applications.flatMap(({ application, providers }) =>
          providers.map(({ address }) => providerKeyOf({ application, address })),
        ),
      )
      return stored.all.map((one) => ({
        ...one,
        isRegistered: registeredKeys.has(providerKeyOf(one)),
      }))
    },
    async drain({ application, address, force }, call) {
      const name = { application, address }
      let unserved: readonly string[] = []
      await stored.update((drains) => {
        if (drains.some((one) => isSame(one, name)))
          throw registryError('SETTEE_REGISTRY_DRAIN_REFUSED', `${nameOf(name)} is already drained`)
        unserved = requireProvider(providersOf(application), name).lastProviderOf
        if (unserved.length > 0 && !force) throw lastProviderError(name, unserved)
        return [...drains, { ...name, since: clock.now(), by: call.by }]
      }, call)
      const undo = { method: 'undrain', request: name }
      call.describe({ message: `drained ${nameOf(name)}`, undo })
      return { ...name, unserved }
    },
    async undrain({ application, address }, call) {
      const name = { application, address }
      await stored.update((drains) => {
        if (drains.some((one) => isSame(one, name)))
          return drains.filter((one) => !isSame(one, name))
        const message = `${nameOf(name)} is not drained; see settee registry drains`
        throw bootError('SETTEE_HTTP_NOT_FOUND', message)
      }, call)
      const undo = { method: 'drain', request: name }
      call.describe({ message: `undrained ${nameOf(name)}`, undo })
      return name
    },
  }
}

function isSame(one: ProviderName, other: ProviderName): boolean {
  return providerKeyOf(one) === providerKeyOf(other)
}

function nameOf({ application, address }: ProviderName): string {
  return `the instance ${address} of "${application}"`
}

function requireProvider(providers: readonly Provider[], name: ProviderName): Provider {
  const provider = providers.find(({ address }) => address === name.address)
  if (provider !== undefined) return provider
  const addresses = listNames(providers.map(({ address }) => address))
  const advice = addresses === '' ? 'see settee application list' : `it has ${addresses}`
  const message = `"${name.application}" has no provider at "${name.address}"; ${advice}`
  throw bootError('SETTEE_HTTP_NOT_FOUND', message)
}

function lastProviderError(name: ProviderName, dataIds: readonly string[]): Error {
  const services = listNames(dataIds.map((dataId) => `"${dataId}"`))
  return registryError(
    'SETTEE_REGISTRY_LAST_PROVIDER',
    `${nameOf(name)} is the last provider of ${services}; start another provider first, or drain it anyway with --force`,
  )
}

function listNames(names: readonly string[]): string {
  const omittedCount = names.length - maxNamesInMessage
  const shownNames = names.slice(0, maxNamesInMessage).join(', ')
  return omittedCount > 0 ? `${shownNames} and ${omittedCount} more` : shownNames
}
