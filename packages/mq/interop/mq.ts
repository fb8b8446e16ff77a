/** `npm run interop -- mq`: the clients of RocketMQ against the embedded queue. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = { clients: () => import('./clients/run.ts') }
