/** `npm run interop -- registry`: real clients against the registry, and Settee in real registries. */
import type { Suite } from '@settee/interop/suite'

export const testSets: Suite['testSets'] = {
  'dubbo-nacos': () => import('@settee/interop/registry-dubbo-nacos'),
  'dubbo-zookeeper': () => import('@settee/interop/registry-dubbo-zookeeper'),
  http: () => import('./registry/http/run.ts'),
  nacos: () => import('@settee/interop/registry-nacos'),
  'sofa-client': () => import('@settee/interop/registry-sofa-client'),
  seata: () => import('@settee/interop/registry-seata'),
  'nacos-sofarpc': () => import('@settee/interop/registry-nacos-sofarpc'),
  'sofa-registry': () => import('@settee/interop/registry-sofa-registry'),
  xds: () => import('./registry/xds/run.ts'),
  pairs: () => import('./registry/pairs/run.ts'),
  zookeeper: () => import('@settee/interop/registry-zookeeper'),
  'zookeeper-sessions': () => import('@settee/interop/registry-zookeeper-sessions'),
}

export const shortTestSets: readonly string[] = [
  'http',
  'nacos',
  'pairs',
  'sofa-client',
  'xds',
  'zookeeper-sessions',
]
