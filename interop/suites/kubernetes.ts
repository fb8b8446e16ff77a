/** `npm run interop -- kubernetes`: the images, the Helm chart and the shop on a real Kubernetes. */
import type { Suite } from '@settee/interop/suite'

/** Each starts a cluster of its own. */
export const testSets: Suite['testSets'] = {
  shop: async () => (await import('./kubernetes/run.ts')).createTestSet(['postgres']),
  others: async () =>
    (await import('./kubernetes/run.ts')).createTestSet(['raft', 'mysql', 'kustomize']),
}

export const runsInTurn = true

export const timeoutMinutes = 60
