/** `npm run interop -- kubernetes`: the images, the Helm chart and the shop on a real Kubernetes. */
import type { Suite } from '@settee/interop/suite'

export const isLongOnly = true

/** Each starts a cluster of its own. Together they are too long for one check of `.ci/run`. */
export const testSets: Suite['testSets'] = {
  shop: async () => (await import('./kubernetes/run.ts')).createTestSet(['postgres']),
  others: async () =>
    (await import('./kubernetes/run.ts')).createTestSet(['raft', 'mysql', 'kustomize']),
}

export const runsInTurn = true

export const timeoutMinutes = 60
