/** Settee's own registry as one of several. */
import { createRegistryClient, type RegistryClientOptions } from '@settee/registry/internal'
import type { Admission, AddressSource } from '@settee/wire/internal'
import type { Backend } from './backend.ts'
import { badOption } from './errors.ts'
import { checkParameters, type RegistryUrl } from './registry-url.ts'

export function createOwnBackend(
  url: RegistryUrl,
  options: RegistryClientOptions,
  admission: Admission,
): Backend {
  checkParameters(url.scheme, url.parameters, [])
  if (url.credentials !== undefined || url.path !== '') {
    throw badOption('a settee:// registry URL takes neither credentials nor a path; remove them')
  }
  let attemptCount = 0
  const nextAddress = async (): Promise<string> =>
    url.addresses[attemptCount++ % url.addresses.length]!
  const address: AddressSource = Object.assign(nextAddress, { admission })
  const client = createRegistryClient({ ...options, ...(url.addresses.length > 0 && { address }) })
  return {
    get outage() {
      return client.outage
    },
    publish: ({ dataId }, data) => client.publish(dataId, data),
    subscribe: ({ dataId }, onChange) => client.subscribe(dataId, onChange),
    close: async () => client.close(),
  }
}
