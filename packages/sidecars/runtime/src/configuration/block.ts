/** Configuration: an application reads its dynamic settings, and learns of their changes. */
import type { BuildingBlock } from '../block.ts'
import type { BlockHost } from '../block-host.ts'
import { daprMethods, layottoMethods } from './grpc.ts'
import { configurationRoutes } from './http.ts'
import { ConfigurationStore } from './store.ts'

export function createConfigurationBlock(runtime: BlockHost): BuildingBlock {
  const store = new ConfigurationStore(runtime)
  return {
    httpRoutes: configurationRoutes(runtime, store),
    grpcMethods: { ...daprMethods(store), ...layottoMethods(store, runtime.appId) },
    async start() {
      for (const { kind, name } of runtime.config.components) {
        if (kind === 'configuration')
          runtime.blocks.invocation.reservePath(`/configuration/${name}/*`)
      }
    },
    stop: () => store.stop(),
  }
}
