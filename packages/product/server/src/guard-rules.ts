/**
 * Connects guard to config, which stores guard's rules as settings. Neither package depends on the
 * other.
 */
import type { ApiHandlers, Difference, Module } from '@settee/boot/internal'
import type { configApi } from '@settee/config/internal/api'
import { config } from '@settee/config/internal/module'
import { guardServer } from '@settee/guard/internal/server'

/** The guard module. It must come after `config` in the list of modules. */
export const guard: Module = guardServer(({ modules, changes }) => {
  const { instance } = modules.find(({ module }) => module === config)!
  const { show, set } = instance.handlers as unknown as ApiHandlers<typeof configApi.methods>
  return {
    async read(name) {
      const { version, isRollingOut, settings } = await show(
        { ...name, skip: 0 },
        { by: '', why: '', describe() {} },
      )
      return {
        version,
        isRollingOut,
        texts: Object.fromEntries(settings.map(({ key, value }) => [key, value])),
      }
    },
    write(update, by) {
      const request = { ...update, dryRun: false, undeclared: false }
      const message = `replaced the rules of "${update.application}"`
      const change = { by, why: '', module: config.name, method: 'set', message }
      return changes.record({ ...change, request: instance.recordOf!(request)! }, async () => {
        const end = { message, before: '', after: '', undo: null }
        const describe = (difference: Difference): void => void Object.assign(end, difference)
        return { result: await set(request, { by, why: '', describe }), end }
      })
    },
  }
})
