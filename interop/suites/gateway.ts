/** `npm run interop -- gateway`: two sites in network namespaces, with Java at one of them. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { sites: () => import('./gateway/run.ts') }
