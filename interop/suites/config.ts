/** `npm run interop -- config`: tests Nacos clients against the control plane. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { nacos: () => import('./config/nacos-clients.ts') }
