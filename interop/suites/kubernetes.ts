/** `npm run interop -- kubernetes`: the images, the Helm chart and the shop on a real Kubernetes. */
import type { Suite } from '@settee/interop/suite'

export const isLongOnly = true

export const testSets: Suite['testSets'] = {
  cluster: () => import('./kubernetes/run.ts'),
}

export const timeoutMinutes = 60
