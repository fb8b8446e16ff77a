/** `npm run interop -- mqadmin`: RocketMQ's admin tool against Settee and against RocketMQ. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  settee: () => import('./mqadmin/on-settee.ts'),
  cluster: () => import('./mqadmin/on-cluster.ts'),
  rocketmq: () => import('./mqadmin/on-rocketmq.ts'),
}
export const shortTestSets = ['settee']
/** The tool has a fixed timeout of 5 s, which it misses beside another test set. */
export const runsInTurn = true
