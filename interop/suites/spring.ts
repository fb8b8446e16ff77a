/** `npm run interop -- spring`: a Spring Cloud Alibaba application shares purchases with TypeScript. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { purchase: () => import('./spring/run.ts') }
