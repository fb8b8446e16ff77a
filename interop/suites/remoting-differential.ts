/** `npm run interop -- remoting-differential`: generated client traffic, to Settee and to RocketMQ. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  seeds: () => import('./remoting-differential/run.ts'),
}
