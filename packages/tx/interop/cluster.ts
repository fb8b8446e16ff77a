/** `npm run interop -- cluster [--all]`: Seata's Java clients against two nodes on PostgreSQL. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = {
  follower: () => import('./cluster/follower.ts'),
  takeover: () => import('./cluster/takeover.ts'),
}

export const shortParts = ['takeover']
export const runsInTurn = true
