/** Admin handlers that are loaded at their first call, so that the control plane starts faster. */
import { isSetteeError, type Contract, type Methods } from '@settee/kit/internal'
import { bootError } from './errors.ts'
import type { ApiCall, ApiHandlers, ModuleInstance } from './module.ts'

/** The API handlers of a module, together with its `timeline` hook. */
export type AdminHandlers<Offered extends Methods> = ApiHandlers<Offered> &
  Required<Pick<ModuleInstance, 'timeline'>>

/**
 * Returns the `handlers` and `timeline` of a module instance. `create` is called at their first
 * use.
 *
 * @param notFoundCode errors with this code result in status 404.
 */
export function lazyHandlers<Offered extends Methods>(
  api: Contract<Offered>,
  notFoundCode: `SETTEE_${string}`,
  create: () => Promise<AdminHandlers<Offered>>,
): Required<Pick<ModuleInstance<Offered>, 'handlers' | 'timeline'>> {
  let handlersPromise: ReturnType<typeof create> | undefined
  const load = () => (handlersPromise ??= create())
  const handlerOf = (name: string) => async (request: never, call: ApiCall) => {
    try {
      return await (
        await load()
      )[name]!(request, call)
    } catch (error) {
      if (!isSetteeError(error, notFoundCode)) throw error
      throw bootError('SETTEE_HTTP_NOT_FOUND', error.message)
    }
  }
  const handlers = Object.keys(api.methods).map((name) => [name, handlerOf(name)])
  return {
    handlers: Object.fromEntries(handlers) as ApiHandlers<Offered>,
    timeline: async (key, isLoose) => (await load()).timeline(key, isLoose),
  }
}
