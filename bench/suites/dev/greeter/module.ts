/** A small service, of which the benchmark adds ten to the control plane. */
import { defineModule, type Module } from '@settee/boot/internal'
import { createHandlers } from './admin/handlers.ts'
import { greeterApi } from './api.ts'
import { createGreeterServer } from './server/server.ts'

export const greeter: Module = defineModule({
  name: 'greeter',
  summary: 'Greets users and counts the greetings.',
  settings: {
    word: { type: 'string', default: 'Hello', summary: 'The first word of a greeting.' },
  },
  api: greeterApi,
  create(ctx, { word }) {
    const server = createGreeterServer(ctx)
    return {
      get version() {
        return server.version
      },
      handlers: createHandlers(server, word),
    }
  },
})
