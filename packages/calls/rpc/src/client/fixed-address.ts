/** Finds the parts of a fixed address that would silently have no effect. */
import { serviceIdOf, type Contract, type Logger } from '@settee/kit/internal'
import { rpcError } from '../errors.ts'
import { parametersOf, schemeOf, type ProviderUrl } from './service.ts'

/** @throws SETTEE_RPC_BAD_CONTRACT if a Dubbo URL names another version or group than the contract. */
export function checkFixedAddress(url: ProviderUrl, contract: Contract, log: Logger): void {
  const scheme = schemeOf(url)
  const address = JSON.stringify(url.replace(/\?.*/s, ''))
  // Such an address works, so this is no error.
  if (url.replace(/\?.*/s, '').includes('://') && !url.startsWith(`${scheme}://`)) {
    log.warn(
      `the address ${address} has an unknown scheme, so it is called over Bolt; the schemes are bolt, dubbo, tri and grpc`,
    )
  }
  const parameters = parametersOf(url)
  // SOFARPC's URLs have `rpcVer`, and their version and group do not select a service.
  if (scheme === 'bolt' || parameters.has('rpcVer')) return
  const { version, uniqueId } = serviceIdOf(contract)
  for (const [name, option, value] of [
    ['version', 'version', version],
    ['group', 'uniqueId', uniqueId],
  ] as const) {
    const wanted = parameters.get(name) ?? ''
    if (wanted === '' || wanted === value || (wanted === '0.0.0' && value === undefined)) continue
    throw rpcError(
      'SETTEE_RPC_BAD_CONTRACT',
      `the address ${address} has the ${name} ${JSON.stringify(wanted)}, but calls use the ${option} of the contract "${contract.serviceName}"; give the contract the same ${option}`,
    )
  }
}
