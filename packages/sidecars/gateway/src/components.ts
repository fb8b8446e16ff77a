/** The list of a gateway's components. */
import { createCalls } from './calls/calls.ts'
import { SiteDirectory } from './sites/directory.ts'
import { createTcc } from './tcc/tcc.ts'
import { createTopics } from './topics/topics.ts'
import type { GatewayComponent, GatewayContext } from './types.ts'

/** They are configured and closed in this order. */
export function createComponents(gateway: GatewayContext): readonly GatewayComponent[] {
  const calls = createCalls(gateway)
  const directory = new SiteDirectory(gateway)
  return [calls, createTcc(gateway, calls, directory), createTopics(gateway, directory), directory]
}
