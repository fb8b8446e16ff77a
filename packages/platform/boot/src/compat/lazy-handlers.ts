/** Lets `lazyHandlers` accept and return the hook `story` of release 6ed8e4b. */
import type { Contract, Methods } from '@settee/kit/internal'
import { lazyHandlers as createLazyHandlers, type AdminHandlers } from '../lazy-handlers.ts'
import type { ApiHandlers, ModuleInstance } from '../module.ts'
import { deriveStory, overlay, toMessage } from './modules.ts'

/** @deprecated Use {@link AdminHandlers}, which has `timeline` in place of `story`. */
export type PeopleHandlers<Offered extends Methods> = ApiHandlers<Offered> &
  Required<Pick<ModuleInstance, 'story'>>

/**
 * Returns the `handlers` and `timeline` of a module instance. `create` is called at their first
 * use.
 *
 * @param notFoundCode errors with this code result in status 404.
 */
export function lazyHandlers<Offered extends Methods>(
  api: Contract<Offered>,
  notFoundCode: `SETTEE_${string}`,
  create: () => Promise<AdminHandlers<Offered> | PeopleHandlers<Offered>>,
): ModuleInstance<Offered> {
  const instance = createLazyHandlers(api, notFoundCode, async () => {
    const hooks = (await create()) as Pick<ModuleInstance, 'timeline' | 'story'>
    const timeline = async (key: string) => (await hooks.story!(key)).map(toMessage)
    const handlers = hooks.timeline ? hooks : overlay(hooks, { timeline: () => timeline })
    return handlers as AdminHandlers<Offered>
  })
  return { ...instance, story: deriveStory(instance.timeline) }
}
