/** `npm run interop -- guard`: an application in the original dashboard of Sentinel. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = { dashboard: () => import('./guard/dashboard.ts') }
