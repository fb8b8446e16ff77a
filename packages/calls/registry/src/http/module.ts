/** The module that serves the registry on the HTTP port, with leases and server-sent events. */
import { defineModule, type Module } from '@settee/boot/internal'
import { directoryOf } from '../module.ts'
import { discoveryApi } from './api.ts'
import { createHandlers } from './handlers.ts'
import { TokenUsers } from './token-users.ts'

/** Add it after the registry, and before `http`. */
export const discovery: Module = defineModule({
  name: 'discovery',
  summary: 'Lets programs in any language register and find instances over plain HTTP.',
  settings: {
    'max-watches': {
      type: 'integer',
      default: 10_000,
      isDynamic: true,
      summary: 'Maximum number of open watches on one node; 0 refuses all.',
    },
  },
  api: discoveryApi,
  isClientApi: true,
  create(ctx, settings) {
    const users = new TokenUsers(ctx)
    const handlers = createHandlers({
      users,
      directory: directoryOf(ctx),
      warmUpMs: ctx.settings.values['registry.warm-up'] as number,
      maxWatches: () => settings['max-watches'],
    })
    return { handlers, start: async () => users.start(), countTokenUsers: () => users.count() }
  },
})
