/** `npm run interop -- seata`: the coordinator and its client against the original Seata. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  'java-clients': () => import('./seata/java-clients/run.ts'),
  'seata-server': () => import('./seata/seata-server/run.ts'),
  compression: () => import('./seata/java-clients/compression.ts'),
  mixed: () => import('./seata/mixed/run.ts'),
  xa: () => import('./seata/xa/run.ts'),
  'all-modes': () => import('./seata/all-modes/run.ts'),
  propagation: () => import('./seata/propagation/run.ts'),
}
