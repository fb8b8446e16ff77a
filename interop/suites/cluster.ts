/** `npm run interop -- cluster [--all]`: Seata's Java clients against two nodes on PostgreSQL. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  follower: () => import('./cluster/follower.ts'),
  takeover: () => import('./cluster/takeover.ts'),
}

export const shortTestSets = ['takeover']
export const runsInTurn = true
