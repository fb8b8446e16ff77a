/**
 * TCC actions across sites. The xid stays at home; the other site sees only a key.
 *
 *     caller ─ try ─► home gateway ═ key ═► far gateway ─ SITE:ACTION:KEY ─► provider, with a barrier
 *                      │       ▲
 *             register ▼       │ confirm or cancel, which take the same way as the try
 *                     coordinator
 */
import type { IncomingTry, TccCalls } from '../calls/tcc-hooks.ts'
import { gatewayError } from '../errors.ts'
import type { SiteDirectory } from '../sites/directory.ts'
import { isTryTime } from '../sites/greeting.ts'
import type { GatewayComponent, GatewayContext } from '../types.ts'
import { FarActions } from './far.ts'
import { HomeActions } from './home.ts'
import { isLinkKey, scopeKey } from './keys.ts'
import { phaseTwoHandler, renamedHandler } from './phase-two.ts'

export function createTcc(
  gateway: GatewayContext,
  calls: TccCalls,
  directory: SiteDirectory,
): GatewayComponent {
  const home = new HomeActions(gateway, directory)
  const far = new FarActions(gateway, directory)
  for (const name of [phaseTwoHandler, renamedHandler])
    gateway.links.handle(name, (body, link) => far.end(body, link.site))
  calls.useTcc({
    onOutgoingTry: (call) => home.register(call),
    onIncomingTry(call) {
      const at = Number(call.at)
      if (isTryTime(at)) directory.noteTheirTry(call.site, at)
      return readProviderKey(call)
    },
  })
  return {
    // Both sides read the configuration for each request.
    configure: async () => {},
    close: async () => {
      await Promise.all([home.close(), far.close()])
    },
    incidents: () => [...home.failing.incidents(), ...far.failing.incidents()],
  }
}

/** A try without a key is refused, because nothing could ever confirm or cancel it. */
function readProviderKey(call: IncomingTry): string {
  if (isLinkKey(call.key)) return scopeKey(call, call.key)
  const message = `"${call.service}.${call.method}" is the try of a TCC action; call it in a global transaction`
  throw gatewayError('SETTEE_GATEWAY_ACTION_REFUSED', message)
}
