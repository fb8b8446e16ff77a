/** `npm run interop -- rocketmq`: applications of Settee on the original RocketMQ. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { cluster: () => import('./rocketmq/run.ts') }
