/** `npm run interop -- scheduler`: executors of XXL-Job under our scheduler, and our worker under its clients. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { xxl: () => import('./scheduler/run.ts') }
