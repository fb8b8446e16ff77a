/** `npm run interop -- rpc`: calls in both directions with SOFARPC, Dubbo and gRPC. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  shop: () => import('./rpc/shop.ts'),
  sofarpc: () => import('./rpc/sofarpc/test-set.ts'),
  hessian: () => import('./rpc/hessian/test-set.ts'),
  triple: () => import('./rpc/triple/test-set.ts'),
  grpc: () => import('./rpc/grpc/run.ts'),
  contract: () => import('./rpc/contract/run.ts'),
  libraries: () => import('./rpc/contract/libraries.ts'),
  dubbo: () => import('./rpc/dubbo/run.ts'),
  transactions: () => import('@settee/interop/rpc-transactions'),
}

/**
 * `.ci/run` has its own step for the shop, because its purchases time out beside other JVMs.
 * `npm test` replays the bytes that `libraries` has recorded.
 */
export const shortTestSets: readonly string[] = Object.keys(testSets).filter(
  (name) => name !== 'shop' && name !== 'libraries',
)
