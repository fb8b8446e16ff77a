/** A web server of each framework, with a body parser, a session of its own and a mounted console. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createAdaptorServer } from '@hono/node-server'
import { NestFactory } from '@nestjs/core'
import { setteeExpress } from '@settee/http/express'
import { setteeFastify } from '@settee/http/fastify'
import { setteeHono } from '@settee/http/hono'
import { SetteeModule } from '@settee/nestjs'
import express from 'express'
import Fastify from 'fastify'
import { Hono, type Context } from 'hono'
import { createApp, type StartOptions } from '../../src/index.ts'

export interface Setup {
  readonly path: string
  /** Receives the cookie `sid`, which the application's own middleware has read. */
  readonly authorize?: ((sid: string | undefined) => unknown) | undefined
  readonly start: Pick<StartOptions, 'argv' | 'clock' | 'onFailed'>
}

export interface Site {
  readonly url: string
  readonly close: () => Promise<void>
}

const sidOf = (cookie = ''): string | undefined => /\bsid=(\w+)/.exec(cookie)?.[1]
const urlOf = (server: Server): string =>
  `http://127.0.0.1:${(server.address() as AddressInfo).port}`

function readSession(request: Pick<IncomingMessage, 'headers'>, _: unknown, next: () => void) {
  Object.assign(request, { sid: sidOf(request.headers.cookie) })
  next()
}

function optionsOf({ path, authorize }: Setup) {
  return {
    path,
    authorize: authorize && ((request: object) => authorize(Reflect.get(request, 'sid')) as never),
  }
}

async function listen(server: Server, stop: () => Promise<void>): Promise<Site> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const close = async () => {
    await Promise.all([new Promise((done) => server.close(done)), stop()])
  }
  return { url: urlOf(server), close }
}

export const frameworks = {
  async Fastify(setup) {
    const fastify = Fastify({ pluginTimeout: 0 })
    const app = createApp({ name: 'shop' })
    const start = { env: {}, ...setup.start }
    await fastify.register(setteeFastify, { app, start, console: optionsOf(setup) })
    fastify.addHook('preHandler', readSession)
    return {
      url: await fastify.listen({ port: 0, host: '127.0.0.1' }),
      close: () => fastify.close(),
    }
  },
  async Express(setup) {
    const running = await createApp({ name: 'shop' }).start(setup.start)
    const adapter = setteeExpress({ context: running.context, console: optionsOf(setup) })
    const app = express().use(express.json(), express.urlencoded(), readSession, adapter)
    return listen(createServer(app), () => running.stop())
  },
  async Hono(setup) {
    const running = await createApp({ name: 'shop' }).start(setup.start)
    const app = new Hono().use(async (hono: Context, next) => {
      const sid = sidOf(hono.req.header('cookie'))
      // Some bodies have been read before the adapter runs, and some have not.
      if (hono.req.header('x-case') === 'read-first') await hono.req.text()
      Object.assign(hono, { sid })
      await next()
    })
    app.use(setteeHono({ context: running.context, console: optionsOf(setup) }))
    const server = createAdaptorServer({ fetch: app.fetch, overrideGlobalObjects: false })
    return listen(server as Server, () => running.stop())
  },
  async NestJS(setup) {
    const http = { console: optionsOf(setup) }
    const imports = [SetteeModule.forRoot({ name: 'shop', argv: setup.start.argv!, env: {}, http })]
    const app = await NestFactory.create(
      { module: class Shop {}, imports },
      { logger: false, abortOnError: false },
    )
    await app.setGlobalPrefix('api').use(readSession).listen(0, '127.0.0.1')
    return { url: urlOf(app.getHttpServer()), close: () => app.close() }
  },
} satisfies Record<string, (setup: Setup) => Promise<Site>>
