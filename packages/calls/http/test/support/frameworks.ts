/** Serves the same routes with each real framework, in the way that its users would write them. */
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { createAdaptorServer, type HttpBindings } from '@hono/node-server'
import express from 'express'
import Fastify from 'fastify'
import { Hono } from 'hono'
import { HTTPException } from 'hono/http-exception'
import type { AdapterOptions } from '../../src/adapter/options.ts'
import * as forExpress from '../../src/express.ts'
import { setteeFastify } from '../../src/fastify.ts'
import * as forHono from '../../src/hono.ts'

export interface TestRoute {
  readonly method?: 'get' | 'post'
  /** The path under which a router or plugin with this route is mounted. */
  readonly prefix?: string
  readonly path: string
  readonly trustsCaller?: boolean
  /** Returns JSON, or a `Readable` to stream. */
  readonly handle: (call: { params: unknown; body: unknown; raw: IncomingMessage }) => unknown
}

export interface Setup {
  readonly options: Omit<AdapterOptions<never>, 'trustsCaller'>
  /** Trusts the requests that have this header. */
  readonly trustedHeader?: string
  readonly routes: readonly TestRoute[]
  /** Adds an error handler that answers a RangeError with 418, and passes other errors on. */
  readonly hasErrorHandler?: boolean
}

export interface Framework {
  readonly name: string
  readonly serve: (setup: Setup) => Promise<Server>
  /** Creates the framework's usual error for status 403. */
  readonly forbid: (message: string) => Error
}

/** Reads the body's events and continues from the last one, as multipart parsers do. */
function parseByEvents(body: NodeJS.ReadableStream, next: () => void): void {
  body.on('end', next).resume()
}

const withFastify: Framework = {
  name: 'Fastify',
  forbid: (message) => Object.assign(new Error(message), { statusCode: 403 }),
  async serve({ options, trustedHeader, routes, hasErrorHandler }) {
    const fastify = Fastify({ allowErrorHandlerOverride: false })
    await fastify.register(setteeFastify, {
      ...options,
      ...(trustedHeader && { trustsCaller: ({ headers }) => trustedHeader in headers }),
    })
    fastify.addContentTypeParser('text/upload', (_request, _body, done) => done(null))
    fastify.addHook('preValidation', ({ raw }, _reply, done) =>
      raw.headers['content-type'] === 'text/upload' ? parseByEvents(raw, done) : done(),
    )
    if (hasErrorHandler) {
      fastify.setErrorHandler((error, _request, reply) => {
        if (!(error instanceof RangeError)) throw error
        void reply.code(418).send('mine')
      })
    }
    for (const { method = 'get', prefix = '', path, trustsCaller, handle } of routes) {
      const config = trustsCaller ? { trustsCaller } : {}
      await fastify.register(
        async (scope) =>
          scope[method](path, { config }, async ({ params, body, raw }) =>
            handle({ params, body, raw }),
          ),
        { prefix },
      )
    }
    await fastify.ready()
    return fastify.server
  },
}

const withExpress: Framework = {
  name: 'Express',
  forbid: (message) => Object.assign(new Error(message), { status: 403, expose: true }),
  async serve({ options, trustedHeader, routes, hasErrorHandler }) {
    const app = express().set('env', 'test')
    app.use(
      forExpress.setteeExpress({
        ...options,
        ...(trustedHeader && {
          trustsCaller: (request: express.Request) => request.get(trustedHeader) !== undefined,
        }),
      }),
    )
    app.use(express.json(), (request, _response, next) =>
      request.is('text/upload') ? parseByEvents(request, next) : next(),
    )
    for (const { method = 'get', prefix = '/', path, trustsCaller, handle } of routes) {
      const router = express.Router()
      const middleware = trustsCaller ? [forExpress.trustsCaller] : []
      router[method](path, ...middleware, async (raw: express.Request, response) => {
        const result = await handle({ params: raw.params, body: raw.body, raw })
        if (result instanceof Readable) result.pipe(response)
        else response.json(result)
      })
      app.use(prefix, router)
    }
    const onError: express.ErrorRequestHandler = (error, _request, response, next) =>
      error instanceof RangeError ? void response.status(418).send('mine') : next(error)
    if (hasErrorHandler) app.use(onError)
    return createServer(app)
  },
}

const withHono: Framework = {
  name: 'Hono',
  forbid: (message) => new HTTPException(403, { message }),
  async serve({ options, trustedHeader, routes, hasErrorHandler }) {
    const app = new Hono()
    app.use(
      forHono.setteeHono({
        ...options,
        ...(trustedHeader && {
          trustsCaller: ({ req }) => req.header(trustedHeader) !== undefined,
        }),
      }),
    )
    if (hasErrorHandler) {
      app.onError((error, hono) =>
        error instanceof RangeError ? hono.text('mine', 418) : forHono.setteeOnError(error, hono),
      )
    }
    for (const { method = 'get', prefix = '/', path, trustsCaller, handle } of routes) {
      const subApp = new Hono<{ Bindings: HttpBindings }>()
      if (trustsCaller) subApp[method](path, forHono.trustsCaller)
      subApp[method](path, async (hono) => {
        const isJson = hono.req.header('content-type') === 'application/json'
        const body = await (isJson ? hono.req.json() : hono.req.text())
        const result = await handle({ params: hono.req.param(), body, raw: hono.env.incoming })
        if (result instanceof Readable) return hono.body(Readable.toWeb(result) as ReadableStream)
        return hono.json(result as object)
      })
      app.route(prefix, subApp)
    }
    return createAdaptorServer({ fetch: app.fetch, overrideGlobalObjects: false }) as Server
  },
}

export const frameworks: readonly Framework[] = [withFastify, withExpress, withHono]

/** Listens on a free port, and returns the origin. */
export async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}
