/** `npm run interop -- remoting`: RocketMQ's remoting clients against Settee and against RocketMQ. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  settee: () => import('./remoting/on-settee.ts'),
  rocketmq: () => import('./remoting/on-rocketmq.ts'),
  accounts: () => import('./remoting/with-accounts.ts'),
  cluster: () => import('./remoting/on-cluster.ts'),
}
export const shortTestSets = ['settee']
/** The clients have fixed timeouts of 1 to 3 s, which they miss beside another test set. */
export const runsInTurn = true
