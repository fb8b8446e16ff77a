/** `npm run interop -- mq`: the clients of RocketMQ against the embedded queue. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { clients: () => import('./mq/run.ts') }
