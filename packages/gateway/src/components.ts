/** The list of a gateway's components. */
import type { GatewayComponent, GatewayContext } from './types.ts'

/** They are configured and closed in this order. */
export function createComponents(_gateway: GatewayContext): readonly GatewayComponent[] {
  return []
}
