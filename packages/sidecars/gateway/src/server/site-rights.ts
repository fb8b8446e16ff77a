/** Decides which services may change what the control plane stores about other sites. */
import { SetteeError, type Access, type Caller } from '@settee/kit/internal'
import { resourcePrefix } from '../tcc/stored-action.ts'

/**
 * The caller needs `register` for the resource of each site. Where no rule covers that resource but
 * the rules list proxies, a service must be one of them.
 *
 * @throws SETTEE_ACCESS_DENIED.
 */
export function requireGateway(
  access: Access,
  caller: Caller | undefined,
  siteNames: readonly string[],
): void {
  const resources = [...new Set(siteNames)].map((name) => resourcePrefix + name)
  const isListed =
    resources.length > 0 && resources.every((one) => access.isEnforced?.('register', one))
  if (caller !== undefined && access.hasProxies === true && !isListed && !isProxy(access, caller)) {
    const message = `"${caller.name}" may not store the ids of sites, because it is not in proxies; if it is a gateway, list it in a rule for the resource "${resourcePrefix}*"`
    throw new SetteeError('SETTEE_ACCESS_DENIED', false, message, { status: 403 })
  }
  for (const resource of resources) {
    const denial = access.permission('register', resource).check(caller)
    if (denial !== undefined) throw denial
  }
}

function isProxy(access: Access, caller: Caller): boolean {
  return access.callerBehind(caller, 'caller@site') !== caller
}
