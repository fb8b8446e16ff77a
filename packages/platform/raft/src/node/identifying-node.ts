/** What a node offers to Settee's own services, beyond the public API. */
import type { Transport } from '../transport/types.ts'
import type { RaftNode } from './types.ts'

/** Its services can also admit clients that have their own token or certificate. */
export interface IdentifyingNode extends RaftNode {
  /** `identify` admits clients without the cluster's token. `accept` gets a `caller` only for those. */
  serve(...args: Parameters<Transport['serve']>): void
}
