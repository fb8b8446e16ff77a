/** The HTTP port of a process as a module: API, events, health, and perhaps a site. */
import { checkOptionNames, hostSetting } from '@settee/kit'
import type { Compat } from './compat.ts'
import { badOption } from './errors.ts'
import { createHttpServer } from './http/http-server.ts'
import { openStaticSite, type StaticSite } from './http/static-site.ts'
import { defineModule, type Module } from './module.ts'

/** What {@link http} takes. */
export interface HttpModuleOptions {
  /** Default port; `--http.port` and SETTEE_HTTP_PORT win. */
  readonly port: number
  /** Folder of built pages to serve; undefined or a folder that is not there serves none. */
  readonly siteDir?: string
  /** For the control plane: the flags and routes of its earlier releases. Default none. */
  readonly compat?: Compat
}

/**
 * Gives a process an HTTP port, with `/health` and `/ready` for whoever runs it. Use it last: it
 * starts when everything else works.
 */
export function http(options: HttpModuleOptions): Module {
  checkOptionNames('http()', options, { port: true, siteDir: true, compat: true }, badOption)
  const { port, siteDir, compat } = options
  const definition = defineModule({
    name: 'http',
    summary: 'HTTP API, events, health and console.',
    settings: {
      host: { ...hostSetting, summary: 'Address of the HTTP port.' },
      port: { type: 'port', default: port, summary: 'HTTP port: API, console, health.' },
    },
    create(house, settings) {
      const { clock, identity } = house
      const everySecond = (): number => Math.floor(clock.monotonic() / 1000)
      const server = createHttpServer({
        ...settings,
        allowRemote: house.allowRemote,
        gate: house.gate,
        token: house.token,
        clock,
        // Made at the first request, when all parts are known; who is never asked loads no router.
        routes: async () => {
          const { createApiRoutes } = await import('./http/api-routes.ts')
          const routes = createApiRoutes(house, identity.version)
          if (compat === undefined) return routes
          return (await import('./compat.ts')).addDeprecatedRoutes(routes, compat.routes)
        },
        troubles: () => house.troubles().map(({ sentence }) => sentence),
        versionOf(address) {
          const name = compat?.findTopic(address)?.module ?? address.split('/')[1]
          const running = house.parts.find(({ module }) => module.name === name && module.api)
          if (running === undefined) return -1
          if (running.standIn) return Infinity
          return running.part.version ?? everySecond()
        },
        ...(house.cluster && {
          passOn: async (...asked) =>
            (await import('./http/to-leader.ts')).passToLeader(house, ...asked),
        }),
        login: () => house.parts.find(({ part }) => part.login)?.part.login,
        textAt: (path) => house.parts.find(({ part }) => part.texts?.[path])?.part.texts?.[path],
        compat,
        site:
          compat?.findSiteDir(house.settings.values, siteDir).then(openSite) ?? openSite(siteDir),
      })
      return {
        start: () => server.start(),
        stop: () => server.stop(),
        get doors() {
          const { url: address, connectionCount } = server
          return [{ address, protocol: 'HTTP', connectionCount }]
        },
      }
    },
  })
  return compat === undefined ? definition : { ...definition, compat }
}

function openSite(dir: string | undefined): StaticSite | undefined {
  return dir === undefined ? undefined : openStaticSite(dir)
}
