// Needs its own process: it replaces the global timers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createApp, defineModule } from '@settee/boot'
import Fastify from 'fastify'
import { setteeFastify } from '../fastify.ts'

for (const hook of ['start', 'open']) {
  test(`a slow ${hook} fails with the name of Fastify's option, and the application stops`, async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const [slow, stopped] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const wait = (): Promise<void> => {
      setImmediate(() => t.mock.timers.tick(9990))
      return slow.promise
    }
    const app = createApp({ name: 'shop' })
      .use(
        defineModule({
          name: 'first',
          summary: '',
          create: () => ({ stop: async () => stopped.resolve() }),
        }),
      )
      .use(defineModule({ name: 'slow', summary: '', create: () => ({ [hook]: wait }) }))
    const ready = async () =>
      Fastify()
        .register(setteeFastify, { app, start: { env: {} } })
        .ready()
    await assert.rejects(ready, { code: 'SETTEE_BOOT_START_TIMEOUT', message: /pluginTimeout: 0/ })
    slow.resolve()
    await stopped.promise
  })
}
