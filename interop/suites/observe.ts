/** `npm run interop -- observe`: exchanges traces with third-party tracers and collectors. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  tracers: () => import('./observe/tracers.ts'),
  collectors: () => import('./observe/collectors.ts'),
}
