/** The handlers that show and change where the messages are. */
import type { AdminHandlers } from '@settee/boot/internal'
import type { mqApi, StoreView } from '../api.ts'
import type { QueueStorage } from '../storage.ts'

export function createStoreHandlers(
  storage: QueueStorage,
): Pick<AdminHandlers<typeof mqApi.methods>, 'store' | 'move'> {
  const { choice } = storage
  const store = async (): Promise<StoreView> => {
    const { view } = await storage.loadMove()
    return { store: choice.store, place: choice.place ?? '', ...view }
  }
  return {
    store,
    async move({ to }, { describe }) {
      const move = await storage.loadMove()
      const before = choice.store
      if (move.view.move === null) await storage.replicated?.whenRunning()
      const message = (await move.begin(to))
        ? `began to move the messages to the ${to}`
        : `asked again to move the messages to the ${to}`
      describe({ message, before, after: to })
      return store()
    },
  }
}
