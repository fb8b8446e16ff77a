/** `npm run interop -- cron`: our next times against those of Quartz, croner and cron-parser. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = { compare: () => import('./cron/compare.ts') }
