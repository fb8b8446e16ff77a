/** The building block for state, locks and sequences. */
import { messageOf } from '@settee/kit/internal'
import { byteStore, type StoreOptions } from '@settee/state/internal'
import { describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import type { BlockHost } from '../block-host.ts'
import { readStoreOptions, separateStores } from './components.ts'
import { lockMethods, stateMethods } from './grpc.ts'
import { lockRoutes, stateRoutes } from './http.ts'
import { LockService, SequenceService } from './locks.ts'
import { StateService } from './service.ts'
import type { StateBlock } from './interface.ts'

export function createStateBlock(runtime: BlockHost): StateBlock {
  const { ctx, appId, config } = runtime
  const stores = config.components.filter(({ kind }) => /^(state|lock|sequencer)$/.test(kind))
  const components = [
    ...separateStores(stores, appId, ctx.log.warn),
    ...config.components.filter(({ problem }) => problem !== undefined),
  ]
  const state = new StateService(runtime, components)
  const locks = new LockService(runtime, components)
  const sequences = new SequenceService(runtime, components)
  return {
    httpRoutes: [...stateRoutes(state), ...lockRoutes(locks, sequences)],
    grpcMethods: { ...stateMethods(state), ...lockMethods(locks, sequences) },
    async start() {
      for (const component of stores) void checkDatabase(runtime, component)
      state.outbox.start()
    },
    stop: () => state.outbox.stop(),
    get: async (storeName, key) => state.get(storeName, key),
    set: (storeName, key, value, options) => state.save(storeName, [{ ...options, key, value }]),
    delete: (storeName, key, options) =>
      state.save(storeName, [{ ...options, key, value: undefined }]),
  }
}

/** Only warns, because the application may not use the component, and the database may come up. */
async function checkDatabase(runtime: BlockHost, component: Component): Promise<void> {
  const { ctx, appId, closing } = runtime
  let options: StoreOptions
  try {
    options = readStoreOptions(component, appId)
  } catch {
    // Its service has reported that.
    return
  }
  if (options.url === undefined) return
  try {
    await byteStore(ctx, options).get('settee-start-check')
  } catch (error) {
    if (!closing.aborted)
      ctx.log.warn(`${describeComponent(component)} cannot be used now: ${messageOf(error)}`)
  }
}
