/** `npm run interop -- mosn --suites DIR`: the example configurations of the clone `DIR/mosn`. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  examples: () => import('./mosn/examples.ts'),
}
