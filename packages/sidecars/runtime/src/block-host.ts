/** What a building block may use of its runtime, and of the other blocks. */
import type { AppContext } from '@settee/boot/internal'
import type { AppChannel } from './application/channel.ts'
import type { BlockStatus } from './block.ts'
import type { RuntimeConfig } from './config/model.ts'
import type { InvocationBlock } from './invocation/interface.ts'
import type { PubsubBlock } from './pubsub/interface.ts'
import type { Resiliency } from './resiliency/resiliency.ts'
import type { SecretsBlock } from './secrets/interface.ts'
import type { StateBlock } from './state/interface.ts'

/** `starting` lasts until the application accepts connections and deliveries have begun. */
export type Phase = 'starting' | 'ready' | 'stopping'

/** The blocks that other blocks call. */
export interface SharedBlocks {
  readonly state: StateBlock
  readonly invocation: InvocationBlock
  readonly pubsub: PubsubBlock
  readonly secrets: SecretsBlock
}

export interface BlockHost {
  readonly ctx: AppContext
  readonly config: RuntimeConfig
  /** The application's name, which is also the name of the process. */
  readonly appId: string
  /** Undefined if the application has no port. */
  readonly app: AppChannel | undefined
  readonly resiliency: Resiliency
  /** A block may use the others from its `start` on. */
  readonly blocks: SharedBlocks
  readonly phase: Phase
  /** Aborted when the stop begins. A block that waits in its `open` must then return. */
  readonly closing: AbortSignal
  /** The fields of all blocks. */
  status(): BlockStatus
  /** Stops the deliveries, and waits for the running ones. */
  close(): Promise<void>
  /** Asks for the end of the application and the runtime. */
  requestStop(): void
}
