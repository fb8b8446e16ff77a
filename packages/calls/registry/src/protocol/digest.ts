/**
 * The digest that client and server compare: an order-independent hash of the connection's
 * registrations, with the list version of each subscription.
 */
import { fnv1a } from '@settee/kit/internal'

/** Returns `digest` with one more registration added. */
export function addToDigest(
  digest: number,
  register: { readonly registId: string; readonly version: number },
  listVersion: number,
): number {
  return (digest + fnv1a(`${register.registId} ${register.version} ${listVersion}`)) >>> 0
}
