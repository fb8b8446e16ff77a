/** What an application with an embedded control plane uses of its node. */
import type { Cluster } from '@settee/boot/internal'
import type { Node } from './server/node.ts'

export { acceptsTakeover } from './core/succession.ts'

export type EmbeddedNode = Cluster &
  Pick<Node, 'succession' | 'stepDown' | 'notReadyReason' | 'journals'>
