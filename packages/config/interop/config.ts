/** `npm run interop -- config`: the clients of Nacos against the control plane. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = { nacos: () => import('./config/nacos-clients.ts') }
