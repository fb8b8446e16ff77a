/** `npm run interop -- mesh`: real peers through sidecars, and upgrades of real processes. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  registration: () => import('@settee/interop/mesh-registration'),
  java: () => import('@settee/interop/mesh-java'),
  upgrade: () => import('./mesh/upgrade/run.ts'),
  'upgrade-faults': () => import('./mesh/upgrade/faults.ts'),
  envoy: () => import('./mesh/envoy/run.ts'),
  h2spec: () => import('./mesh/go/h2spec.ts'),
  'grpc-go': () => import('./mesh/go/grpc.ts'),
  wasm: () => import('./mesh/wasm/run.ts'),
}

export const shortTestSets: readonly string[] = ['registration', 'upgrade']
