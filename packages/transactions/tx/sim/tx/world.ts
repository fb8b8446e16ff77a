/** The objects that all simulated components share. */
import type { EventQueue } from '@settee/sim/event-queue'
import type { Network } from '@settee/sim/network'
import type { Trace } from '@settee/sim/trace'
import type { TxCore } from './core.ts'
import type { MessageQueue } from './message-queue.ts'
import type { Monitor } from './monitor.ts'

export interface World {
  readonly core: TxCore
  readonly queue: EventQueue
  readonly network: Network
  readonly trace: Trace
  readonly monitor: Monitor
  readonly messages: MessageQueue
}
