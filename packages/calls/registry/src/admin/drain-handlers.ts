/** The handlers that drain and undrain an instance. */
import { bootError, type ApiHandlers } from '@settee/boot/internal'
import type { Clock } from '@settee/kit/internal'
import type { registryApi } from '../api.ts'
import { registryError } from '../errors.ts'
import type { OperatorState } from '../server/operator-state.ts'
import type { RegistryServer } from '../server/server.ts'
import { append, describeProvider, guardServices, isProvider, markRegistered } from './providers.ts'
import { providerNameOf, requireProvider, undoFor } from './providers.ts'

type Handlers = Pick<ApiHandlers<typeof registryApi.methods>, 'drains' | 'drain' | 'undrain'>

const limitAdvice =
  'instances are drained, which is the limit; list them with settee registry drains, and undrain those that no longer exist'

export function createDrainHandlers(
  { data }: RegistryServer,
  state: OperatorState,
  clock: Clock,
): Handlers {
  return {
    drains: () => markRegistered(data, state.drains.value.drains),
    async drain({ force, ...request }, call) {
      const name = providerNameOf(request)
      const subject = describeProvider(name)
      let unserved: readonly string[] = []
      await state.update(state.drains, call, (document) => {
        if (document.drains.some(isProvider(name)))
          throw registryError('SETTEE_REGISTRY_DRAIN_REFUSED', `${subject} is already drained`)
        unserved = guardServices(data, requireProvider(data, name), {
          subject,
          verb: 'drain',
          force,
        })
        const drain = { ...name, since: clock.now(), by: call.by }
        return { ...document, drains: append(document.drains, drain, limitAdvice) }
      })
      call.describe({
        message: `drained ${subject}`,
        undo: { method: 'undrain', request: { ...name } },
      })
      return { ...name, unserved }
    },
    async undrain(request, call) {
      const name = providerNameOf(request)
      const subject = describeProvider(name)
      await state.update(state.drains, call, (document) => {
        const drains = document.drains.filter((one) => !isProvider(name)(one))
        if (drains.length < document.drains.length) return { ...document, drains }
        const message = `${subject} is not drained; see settee registry drains`
        throw bootError('SETTEE_HTTP_NOT_FOUND', message)
      })
      call.describe({
        message: `undrained ${subject}`,
        ...undoFor(data, 'drain', name),
      })
      return name
    },
  }
}
