/** `npm run interop -- guard`: tests an application against the original Sentinel dashboard. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { dashboard: () => import('./guard/dashboard.ts') }
