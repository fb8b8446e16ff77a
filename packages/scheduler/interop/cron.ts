/** `npm run interop -- cron`: our next times against those of Quartz, croner and cron-parser. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = { compare: () => import('./cron/compare.ts') }
