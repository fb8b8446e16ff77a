/** Health, metadata, draining and shutdown. */
import { unary } from '../api/grpc-method.ts'
import { jsonResponse, noContent, type ApiResponse, type HttpRoute } from '../api/http-route.ts'
import type { BuildingBlock } from '../block.ts'
import type { ComponentKind } from '../config/model.ts'
import { badRequest, runtimeError } from '../errors.ts'
import { daprService, empty, layottoService } from '../protocol/fields.ts'
import type { BlockHost } from '../block-host.ts'
import { helloRequest, helloResponse, metadataResponse, setMetadataRequest } from './messages.ts'

const capabilities: Partial<Record<ComponentKind, readonly string[]>> = {
  state: ['ETAG', 'TRANSACTIONAL', 'TTL'],
}

/** The limits of the attributes that an application adds to its metadata. */
const maxAttributeCount = 1000
const maxAttributeLength = 16_384

class Metadata {
  readonly #runtime: BlockHost
  readonly #attributes = new Map<string, string>()

  constructor(runtime: BlockHost) {
    this.#runtime = runtime
  }

  set(key: string, value: string): void {
    const isFull = this.#attributes.size >= maxAttributeCount && !this.#attributes.has(key)
    if (isFull || key.length + value.length > maxAttributeLength) {
      throw badRequest(
        `the metadata holds at most ${maxAttributeCount} attributes of ${maxAttributeLength} characters each; use a state store`,
      )
    }
    this.#attributes.set(key, value)
  }

  /** Returns the fields that HTTP and gRPC have in common. */
  read() {
    const { appId, config, ctx } = this.#runtime
    const { app } = config
    return {
      id: appId,
      runtimeVersion: `settee-${ctx.identity.version}`,
      components: config.components
        .filter(({ problem }) => problem === undefined)
        .map(({ name, kind, type, version }) => ({
          name,
          type: `${kind}.${type}`,
          version,
          capabilities: capabilities[kind] ?? [],
        })),
      extended: Object.fromEntries(this.#attributes),
      appConnectionProperties: app
        ? { port: app.port, protocol: app.protocol, channelAddress: app.host }
        : {},
    }
  }
}

export function createLifecycleBlock(runtime: BlockHost): BuildingBlock {
  const metadata = new Metadata(runtime)
  const respondAfter = <Response>(effect: () => void, response: Response): Response => {
    effect()
    return response
  }
  return {
    httpRoutes: [
      ...healthRoutes(runtime),
      ...metadataRoutes(runtime, metadata),
      drainRoute(runtime),
    ],
    grpcMethods: {
      [`${daprService}/GetMetadata`]: unary(empty, metadataResponse, () => ({
        ...metadata.read(),
        subscriptions: runtime
          .status()
          .subscriptions?.map((one) => ({ ...one, rules: { rules: one.rules } })),
      })),
      [`${daprService}/SetMetadata`]: unary(setMetadataRequest, empty, ({ key, value }) =>
        respondAfter(() => metadata.set(key, value), {}),
      ),
      [`${daprService}/Shutdown`]: unary(empty, empty, () =>
        respondAfter(() => runtime.requestStop(), {}),
      ),
      [`${layottoService}/SayHello`]: unary(helloRequest, helloResponse, ({ name, data }) => ({
        hello: name === '' ? 'greeting' : `greeting, ${name}`,
        data,
      })),
    },
  }
}

function healthRoutes(runtime: BlockHost): readonly HttpRoute[] {
  const probe = { methods: 'GET HEAD', isPublic: true, errorCode: 'ERR_HEALTH_NOT_READY' }
  const checkReady = (): ApiResponse => {
    if (runtime.phase === 'ready') return noContent
    throw runtimeError('SETTEE_RUNTIME_NOT_READY', `"${runtime.appId}" is ${runtime.phase}`)
  }
  const reportToActuator = (isUp: boolean): ApiResponse =>
    isUp ? jsonResponse({ status: 'UP' }) : jsonResponse({ status: 'DOWN' }, 503)
  const actuator = { ...probe, isAtRoot: true }
  return [
    { ...probe, path: '/healthz', handle: checkReady },
    { ...probe, path: '/healthz/outbound', handle: () => noContent },
    { ...actuator, path: '/actuator/health/liveness', handle: () => reportToActuator(true) },
    {
      ...actuator,
      path: '/actuator/health/readiness',
      handle: () => reportToActuator(runtime.phase === 'ready'),
    },
  ]
}

/** For a platform that stops the application before the runtime, as Kubernetes does. */
function drainRoute(runtime: BlockHost): HttpRoute {
  return {
    methods: 'POST',
    path: '/drain',
    errorCode: 'ERR_DRAIN',
    async handle() {
      runtime.ctx.log.info('the runtime drains on request, and delivers nothing until it restarts')
      await runtime.close()
      return noContent
    },
  }
}

function metadataRoutes(runtime: BlockHost, metadata: Metadata): readonly HttpRoute[] {
  return [
    {
      methods: 'GET',
      path: '/metadata',
      errorCode: 'ERR_METADATA_GET',
      handle() {
        const subscriptions = (runtime.status().subscriptions ?? []).map(
          ({ pubsubName, ...rest }) => ({ pubsubname: pubsubName, ...rest }),
        )
        return jsonResponse({ ...metadata.read(), actors: [], subscriptions })
      },
    },
    {
      methods: 'PUT',
      path: '/metadata/:key',
      errorCode: 'ERR_METADATA_SET',
      handle({ params, body }) {
        metadata.set(params['key']!, body.toString())
        return noContent
      },
    },
    {
      methods: 'POST',
      path: '/shutdown',
      errorCode: 'ERR_SHUTDOWN',
      handle() {
        runtime.requestStop()
        return noContent
      },
    },
  ]
}
