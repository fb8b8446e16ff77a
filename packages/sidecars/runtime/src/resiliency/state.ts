/** Applies the outbound policy of a component to its state store. */
import type { StateOperation, StateStore } from '@settee/state/internal'
import type { Policy } from './policy.ts'

export type ResilientStore = Pick<StateStore<Uint8Array>, 'get' | 'getMany' | 'transaction'>

export function withPolicy(store: ResilientStore, policy: Policy): ResilientStore {
  if (policy.isEmpty) return store
  return {
    get: (key) => policy.run(() => store.get(key)),
    getMany: (keys) => policy.run(() => store.getMany(keys)),
    // If a conditional write has been applied, its retry would report that nothing was written.
    transaction: (operations) =>
      policy.run(() => store.transaction(operations), {
        isRepeatable: () => !operations.some(isConditional),
      }),
  }
}

function isConditional(operation: StateOperation<Uint8Array>): boolean {
  return operation.etag !== undefined || (operation.kind === 'set' && operation.createOnly === true)
}
