/** What the block for publish and subscribe offers to the other blocks. */
import type { BuildingBlock } from '../block.ts'

export interface Publication {
  readonly pubsubName: string
  readonly topic: string
  readonly data: Uint8Array
  /** Default: `text/plain`. */
  readonly contentType?: string | undefined
  /** Options such as `ttlInSeconds`. Other entries become properties of the message. */
  readonly metadata?: Readonly<Record<string, string>> | undefined
}

export interface PubsubBlock extends BuildingBlock {
  /**
   * Resolves with the id of the message. If the current context or the metadata has an xid, the
   * message goes out when that transaction commits.
   */
  publish(publication: Publication): Promise<string>
  /**
   * Returns the name of a topic in the queue.
   * @throws SETTEE_RUNTIME_NO_COMPONENT, SETTEE_RUNTIME_FORBIDDEN if the application cannot publish to it.
   */
  findQueueTopic(pubsubName: string, topic: string): string
}
