/** The handlers that show and change where the messages are. */
import type { AdminHandlers, Outcome } from '@settee/boot/internal'
import type { mqApi, StoreName, StoreView } from '../api.ts'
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
      const hasBegun = await move.begin(to)
      describe(
        hasBegun
          ? { message: `began to move the messages to the ${to}`, pending: { from: before, to } }
          : { message: `asked again to move the messages to the ${to}` },
      )
      return store()
    },
  }
}

/** Returns undefined while the move runs. It ends with a restart of the node's modules. */
export async function findMoveOutcome(
  storage: QueueStorage,
  details: unknown,
): Promise<Outcome | undefined> {
  const { from, to } = details as Record<'from' | 'to', StoreName>
  const { move, problem } = (await storage.loadMove()).view
  if (move !== null) return undefined
  if (storage.choice.store === to)
    return { outcome: 'done', message: `moved the messages to the ${to}`, before: from, after: to }
  return {
    outcome: 'failed',
    refusal: problem || 'a restart or a change of the leader has stopped the move',
  }
}
