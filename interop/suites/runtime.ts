/** `npm run interop -- runtime`: the unchanged SDKs of Dapr and Layotto pass one list of scenarios. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  sdks: () => import('./runtime/run.ts'),
  bindings: () => import('./runtime/bindings-and-crypto.ts'),
  components: () => import('./runtime/components/run.ts'),
  workflows: () => import('./runtime/workflows/run.ts'),
  'workflow-kills': () => import('./runtime/workflows/kills.ts'),
}

export const shortTestSets: Suite['shortTestSets'] = ['sdks']
