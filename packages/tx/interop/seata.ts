/** `npm run interop -- seata`: the coordinator and its client against the original Seata. */
import type { Suite } from '@settee/interop/part'

export const parts: Suite['parts'] = {
  'java-clients': () => import('./seata/java-clients/part.ts'),
  'seata-server': () => import('./seata/seata-server/part.ts'),
  mixed: () => import('./seata/mixed/part.ts'),
  xa: () => import('./seata/xa/part.ts'),
  'all-modes': () => import('./seata/all-modes/part.ts'),
  propagation: () => import('./seata/propagation/part.ts'),
}
