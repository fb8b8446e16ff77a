/**
 * Derives the routes of the HTTP API from the contracts of the modules.
 *
 *     GET /api/v1/tx/transactions/:xid   ─► fields of path and query ─► schema ─► handler
 *     POST …                             ─► JSON with `by` and `why` ─► schema ─► actions.ts
 */
import {
  checkValue,
  currentContext,
  openGuard,
  runWithContext,
  type AnyMethod,
  type Histogram,
} from '@settee/kit/internal'
import { leastRoleOf, type Role } from '@settee/kit/internal/contract'
import type { Authentication } from '@settee/wire/internal'
import { Hono, type Context } from 'hono'
import { ActionRunner, type Action } from '../actions.ts'
import { systemApi } from '../api.ts'
import { readDurably } from '../durable-reads.ts'
import { bootError } from '../errors.ts'
import { jsonSchemaOf, readTexts } from '../json-schema.ts'
import { checkRole, type Caller } from '../login.ts'
import type { ApiCall, AppContext, RunningModule } from '../module.ts'
import { describeApi } from '../open-api.ts'
import { measureRoute } from '../metrics.ts'
import { readPathFields } from '../path-fields.ts'
import { readOnlyCall } from '../subjects.ts'
import { defaultOperatorOf, flagNamesOf } from '../system.ts'
import { refuseApplication } from './access.ts'
import { bytesType, explainError } from './responses.ts'
import { badRequest, readJsonBody } from './json-body.ts'
import { refuseMounted } from './mounted-console.ts'
import { toViewerResponse } from './viewer-response.ts'

type Handler = (request: unknown, call: ApiCall) => unknown
type Serve = (request: unknown, call: Call) => unknown

/**
 * The connection of a request. The internal requests with which event streams poll the API have no
 * connection.
 */
interface Client {
  readonly address: string
  /** Undefined for a user who has logged in. */
  readonly authentication?: Authentication | undefined
  hasLeft(): boolean
  /** Replaces the response with a stream of server-sent events. */
  sendEvents(values: ReadableStream<object>): void
}

interface Call {
  readonly client: Client | undefined
  /** Absent for read-only requests, which are not recorded. */
  readonly record?: Omit<Action, 'name' | 'request'>
}

/** One method of one module. */
interface Route {
  readonly ctx: AppContext
  readonly running: RunningModule
  readonly method: AnyMethod
  readonly serve: Serve
}

const queueing = {
  findReason: ({ client }: Call) =>
    client?.hasLeft()
      ? badRequest('the client disconnected while its request was queued')
      : undefined,
}

const maxNameLength = 128
const maxReasonLength = 1000

const verbs = ['GET', 'POST', 'PUT', 'DELETE'] as const

/** Creates a router that has only the handlers for unknown routes and for errors. */
export function createRoutes(
  explainMissing: (path: string) => string = () => '',
  reword: (error: unknown) => unknown = (error) => error,
): Hono {
  const routes = new Hono()
  routes.notFound((context) => {
    const { path, method } = context.req
    const allowedVerbs = verbs.filter((verb) => routes.router.match(verb, path)[0].length > 0)
    // If a route exists for this HTTP method, its handler has run and has not found the requested
    // item.
    if (allowedVerbs.length === 0 || allowedVerbs.some((verb) => verb === method)) {
      throw bootError('SETTEE_HTTP_NOT_FOUND', `there is nothing at ${path}${explainMissing(path)}`)
    }
    context.header('allow', allowedVerbs.join(', '))
    throw bootError('SETTEE_HTTP_METHOD_NOT_ALLOWED', `${method} is not supported here`)
  })
  routes.onError((error, context) => {
    const { status, body } = explainError(reword(error))
    return context.json(body, status)
  })
  return routes
}

/**
 * Creates the routes of all modules. Each route checks the role itself, so no spelling of a path
 * bypasses the check.
 */
export function createApiRoutes(ctx: AppContext, version: string): Hono {
  const explainMissing = (path: string): string => {
    const [, name] = /^\/api\/v1\/([a-z-]+)\//.exec(path) ?? []
    if (name === undefined || ctx.modules.some(({ module }) => module.name === name && module.api))
      return ''
    return `, because this process does not run the module "${name}"`
  }
  const routes = createRoutes(explainMissing, flagNamesOf(ctx)?.inError)
  const buildDocument = (): object =>
    describeApi(
      ctx.modules.map(({ module }) => module),
      version,
    )
  const requireRole =
    (
      { minRole, isForConsole }: RouteAccess,
      handle: (context: Context) => Response | Promise<Response>,
    ) =>
    (context: Context) => {
      const caller = callerOf(context.env)
      if (!isForConsole) refuseMounted(caller)
      if (minRole !== 'service') refuseApplication(clientOf(context.env)?.authentication)
      // Checked for each request, because a node may learn from the journal that the login is
      // enabled.
      if (caller !== undefined || ctx.modules.some(({ instance }) => instance.login))
        checkRole(caller, minRole)
      return handle(context)
    }
  let openApi: object | undefined
  routes.get(
    '/api/v1/openapi.json',
    requireRole({ minRole: 'viewer', isForConsole: false }, (context) =>
      context.json((openApi ??= buildDocument())),
    ),
  )
  for (const running of ctx.modules) {
    const { module } = running
    const actions = new ActionRunner(ctx, running)
    for (const [name, method] of Object.entries(module.api?.methods ?? {})) {
      if (method.http === undefined) continue
      const [verb, path] = method.http.split(' ') as [string, string]
      const route = `/api/v1/${module.name}${path}`
      const histogramFor = measureRoute(ctx, verb, route)
      // The system API is exempt from rate limits and circuit breakers, so that an operator can
      // inspect an overloaded process.
      const { around } = module.name === 'system' ? openGuard : ctx.guard
      const unguardedServe = createServe(ctx, running, name, actions)
      const serve = around(`${verb}:${route}`, 'inbound', unguardedServe, queueing)
      const handle = module.isClientApi ? handleClientRequest : handleRequest
      // A GET request does not start a new trace, because the console would otherwise fill the list
      // of traces with its own requests.
      const startsTrace = verb !== 'GET' && !module.isClientApi
      routes.on(
        verb,
        route,
        requireRole(accessOf(running, method), (context) =>
          trace(context, ctx, { route, startsTrace }, () =>
            measureLatency(ctx, histogramFor, () =>
              handle(context, { running, method, serve, ctx }),
            ),
          ),
        ),
      )
    }
  }
  return routes
}

interface RouteAccess {
  readonly minRole: Role
  /** Whether a mounted console serves the route. */
  readonly isForConsole: boolean
}

/** No page downloads a backup, and of the routes for services, pages use only the overview. */
function accessOf({ module }: RunningModule, method: AnyMethod): RouteAccess {
  const minRole = leastRoleOf(method)
  const isForOthers = minRole === 'service' || module.isClientApi || module.name === 'backup'
  return { minRole, isForConsole: !isForOthers || method === systemApi.methods.overview }
}

function callerOf(env: unknown): Caller | undefined {
  return (env as { readonly caller?: Caller } | undefined)?.caller
}

function clientOf(env: unknown): Client | undefined {
  return (env as { readonly client?: Client } | undefined)?.client
}

/**
 * Runs `work` in a new span if the request comes from a client. The internal requests of event
 * streams are not traced.
 */
async function trace(
  { env, req }: Context,
  { tracer }: AppContext,
  { route, startsTrace }: { readonly route: string; readonly startsTrace: boolean },
  work: () => Promise<Response>,
): Promise<Response> {
  const isTraced = clientOf(env) !== undefined
  const context = currentContext()
  const span =
    isTraced && (startsTrace || context.span !== undefined)
      ? tracer.open('server', `${req.method} ${route}`, context.span)
      : undefined
  if (span === undefined) return work()
  span.set('http.request.method', req.method)
  span.set('http.route', route)
  try {
    const response = await runWithContext({ ...context, span }, work)
    span.set('http.response.status_code', response.status)
    span.end()
    return response
  } catch (error) {
    const { status } = explainError(error)
    span.set('http.response.status_code', status)
    // A client error is not a failure of the server.
    span.end(status < 500 ? undefined : error)
    throw error
  }
}

async function measureLatency(
  { clock }: AppContext,
  histogramFor: (status: number) => Histogram,
  work: () => Promise<Response>,
): Promise<Response> {
  const startMs = clock.monotonic()
  let status = 200
  try {
    return await work()
  } catch (error) {
    status = explainError(error).status
    throw error
  } finally {
    histogramFor(status).record((clock.monotonic() - startMs) / 1000, currentContext().span)
  }
}

async function handleRequest(context: Context, route: Route): Promise<Response> {
  const { ctx, method, serve } = route
  const { instance } = route.running
  const client = clientOf(context.env)
  const schema = jsonSchemaOf(method.requestSchema)
  const pathFields = readTexts(schema, readPathFields(context.req.param(), context.req.query()))
  if (method.http!.startsWith('GET ')) {
    const fields = { ...readTexts(schema, context.req.query()), ...pathFields }
    const request = await validateRequest(method, fields)
    if (method === systemApi.methods.overview) refuseDiscovery(callerOf(context.env), request)
    const response = await serve(request, { client })
    const isViewer = callerOf(context.env)?.role === 'viewer'
    return context.json(
      (isViewer ? toViewerResponse(method.responseSchema, response) : response) as object,
    )
  }
  // A viewer ranks above a service, but must not change anything.
  const caller = callerOf(context.env)
  if (method.role === 'service' && caller?.role === 'viewer') checkRole(caller, 'operator')
  const { by, why, requestId, ifMatch, ...fields } = await readJsonBody(
    context.req.raw.body,
    method.maxBodyBytes,
  )
  const request = (await validateRequest(method, { ...fields, ...pathFields })) as Record<
    string,
    unknown
  >
  const recordedFields = instance.recordOf === undefined ? request : instance.recordOf(request)
  if (recordedFields === null) return context.json((await serve(request, { client })) as object)
  const record = {
    by:
      callerOf(context.env)?.name ??
      readTextField('by', by ?? defaultOperatorOf(ctx), maxNameLength),
    why: readTextField('why', why ?? '', maxReasonLength),
    recordedFields,
    requestId: readTextField('requestId', requestId ?? '', maxNameLength) || undefined,
    ifMatch,
  }
  if (record.by === '')
    throw badRequest('the field "by" must name the operator who makes the change')
  const result = await serve(request, { client, record })
  return result instanceof ReadableStream
    ? context.body(result, 200, { 'content-type': bytesType })
    : context.json((result ?? null) as object)
}

/**
 * A process finds the ports of the control plane through the overview of a single node. Some of these
 * ports ask for no token, so a viewer's session must not be enough to start such a process.
 */
function refuseDiscovery(caller: Caller | undefined, request: unknown): void {
  if ((request as { readonly own?: boolean }).own !== true) return
  refuseMounted(caller)
  if (caller?.role === 'viewer') checkRole(caller, 'operator')
}

/** Serves a method of a module that has `isClientApi`. */
async function handleClientRequest(context: Context, { method, serve }: Route): Promise<Response> {
  const [client, caller] = [clientOf(context.env), callerOf(context.env)]
  if (client === undefined) throw badRequest('it is a route for applications; call it directly')
  // A viewer ranks above a service, but must not change anything.
  if (caller?.role === 'viewer' && !method.http!.startsWith('GET ')) checkRole(caller, 'operator')
  const schema = jsonSchemaOf(method.requestSchema)
  const { token: _token, ...query } = context.req.query()
  const { body } = context.req.raw
  const request = await validateRequest(method, {
    ...readTexts(schema, query),
    ...(body && (await readJsonBody(body, method.maxBodyBytes))),
    ...readTexts(schema, context.req.param()),
  })
  const result = await serve(request, { client })
  if (method.streams === undefined) return context.json((result ?? null) as object)
  client.sendEvents(result as ReadableStream<object>)
  return context.body(null)
}

/**
 * Wraps a handler so that it writes to the change log. The guard runs first, so a refused call
 * writes nothing.
 */
function createServe(
  ctx: AppContext,
  running: RunningModule,
  name: string,
  actions: ActionRunner,
): Serve {
  const { module, instance } = running
  const handler = instance.handlers?.[name] as Handler
  return (request, { client, record }) => {
    if (running.leaderProxy) {
      throw bootError(
        'SETTEE_HTTP_UNAVAILABLE',
        `${module.name} is starting on a new leader; try again`,
      )
    }
    if (module.isClientApi) {
      const { address, authentication } = client!
      return handler(request, { ...readOnlyCall, address, caller: authentication?.caller })
    }
    if (record === undefined) {
      const caller = client?.authentication?.caller
      const call = caller === undefined ? readOnlyCall : { ...readOnlyCall, caller }
      if (!('whenDurable' in instance)) return handler(request, call)
      return readDurably(running, ctx.clock, () => handler(request, call))
    }
    return actions.run({ ...record, name, request: request as Action['request'] })
  }
}

async function validateRequest(method: AnyMethod, fields: unknown): Promise<unknown> {
  if (method.requestSchema === undefined) return fields
  const validation = await checkValue(method.requestSchema, fields, 'request')
  if (validation.problem === undefined) return validation.value
  throw badRequest(validation.problem)
}

function readTextField(name: string, value: unknown, maxLength: number): string {
  if (typeof value === 'string' && value.length <= maxLength) return value.trim()
  throw badRequest(`${name} must be a string of up to ${maxLength} characters`)
}
