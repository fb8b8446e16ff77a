/** What the handlers of remoting requests share. */
import type { AppContext } from '@settee/boot/internal'
import type { Broker } from '@settee/mq/internal/broker'
import type { ClientTable } from './client-table.ts'
import type { Counts } from './counts.ts'
import type { RemotingConfig } from './settings.ts'

export interface ServerContext {
  readonly broker: Broker
  readonly ctx: AppContext
  readonly config: RemotingConfig
  readonly clients: ClientTable
  readonly counts: Counts
}
