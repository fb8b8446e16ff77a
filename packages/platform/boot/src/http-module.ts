/**
 * The module that provides the HTTP port of a process: API, events, health checks and an optional
 * site.
 */
import { checkOptionNames, hostSetting } from '@settee/kit/internal'
import { badOption } from './errors.ts'
import type { HttpServer, HttpServerOptions } from './http/http-server.ts'
import { defineModule, type Module } from './module.ts'
import { flagNamesOf } from './system.ts'

/** The options of {@link http}. */
export interface HttpModuleOptions {
  /** The default port; `--http.port` and SETTEE_HTTP_PORT override it. */
  readonly port: number
  /**
   * The folder of a static site to serve. No site is served if it is undefined or does not exist.
   */
  readonly siteDir?: string
  /**
   * For the control plane: applications may call the methods that have the role `service` with
   * their own token or certificate. Default false.
   */
  readonly acceptsApplications?: boolean
}

/** A module's instance has this to learn of clients that speak another protocol to the HTTP port. */
export type NonHttpHook = Pick<HttpServerOptions, 'onNonHttp'>

/**
 * Gives a process an HTTP port, with `/health`, `/ready` and `/actuator/…` for its supervisor.
 * Add it last, so that it starts after all other modules.
 */
export function http(options: HttpModuleOptions): Module {
  const names = { port: true, siteDir: true, acceptsApplications: true } as const
  checkOptionNames('http()', options, names, badOption)
  const { port, siteDir } = options
  return defineModule({
    name: 'http',
    summary: 'HTTP API, events, health and console.',
    settings: {
      host: { ...hostSetting, summary: 'Address of the HTTP port.' },
      port: { type: 'port', default: port, summary: 'HTTP port: API, console, health.' },
    },
    create(ctx, settings) {
      const { clock, identity } = ctx
      const serverOptions: HttpServerOptions = {
        ...settings,
        allowRemote: ctx.allowRemote,
        admission: ctx.admission,
        token: ctx.token,
        metricsAccess: () => ctx,
        access: options.acceptsApplications ? () => ctx.access : undefined,
        clock,
        // The routes are created at the first request, when all modules are known. A process that
        // gets no requests never loads the router.
        routes: async () => {
          const { createApiRoutes } = await import('./http/api-routes.ts')
          return createApiRoutes(ctx, identity.version)
        },
        notReadyReasons: () => ctx.notReadyReasons().map(({ message }) => message),
        versionOf(address) {
          const name = address.split('/')[1]
          const running = ctx.modules.find(({ module }) => module.name === name && module.api)
          if (running === undefined) return -1
          if (running.leaderProxy) return Infinity
          return running.instance.version ?? Math.floor(clock.monotonic() / 1000)
        },
        ...(ctx.cluster && {
          passOn: async (...forwardArguments) =>
            (await import('./http/forward-to-leader.ts')).forwardToLeader(ctx, ...forwardArguments),
        }),
        login: () => ctx.modules.find(({ instance }) => instance.login)?.instance.login,
        rewordError: (error) => flagNamesOf(ctx)?.inError(error),
        actuate: async (target, showsDetails) =>
          (await import('./actuator.ts')).answerActuator(ctx, target, { showsDetails }),
        onNonHttp(bytes, socket) {
          for (const { instance } of ctx.modules)
            (instance as NonHttpHook).onNonHttp?.(bytes, socket)
        },
        textAt: (path) =>
          ctx.modules.find(({ instance }) => instance.texts?.[path])?.instance.texts?.[path],
      }
      let server: HttpServer | undefined
      return {
        async start() {
          server = await createServer(serverOptions, siteDir)
          await server.start()
        },
        stop: async () => server?.stop(),
        get listeners() {
          if (server === undefined) return []
          const { url: address, connectionCount } = server
          return [{ address, protocol: 'HTTP', connectionCount }]
        },
      }
    },
  })
}

/** Most applications have no HTTP port, and do not load the server. */
async function createServer(
  options: HttpServerOptions,
  siteDir: string | undefined,
): Promise<HttpServer> {
  const [{ createHttpServer }, { openStaticSite }] = await Promise.all([
    import('./http/http-server.ts'),
    import('./http/static-site.ts'),
  ])
  const site = siteDir === undefined ? undefined : openStaticSite(siteDir)
  return createHttpServer({ ...options, site })
}
