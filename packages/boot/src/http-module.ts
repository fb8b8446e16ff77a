/** The HTTP port of a process as a module: API, events, health, and perhaps a site. */
import { checkOptionNames, hostSetting } from '@settee/kit'
import { badOption } from './errors.ts'
import { createHttpServer } from './http/http-server.ts'
import { openStaticSite } from './http/static-site.ts'
import { defineModule, type Module } from './module.ts'

/** What {@link http} takes. */
export interface HttpModuleOptions {
  /** Default port; `--http.port` and SETTEE_HTTP_PORT win. */
  readonly port: number
  /** Folder of built pages to serve; undefined or a folder that is not there serves none. */
  readonly siteDir?: string
}

/**
 * Gives a process an HTTP port, with `/health` and `/ready` for whoever runs it. Use it last: it
 * starts when everything else works.
 */
export function http(options: HttpModuleOptions): Module {
  checkOptionNames('http()', options, { port: true, siteDir: true }, badOption)
  const { port, siteDir } = options
  return defineModule({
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
          return createApiRoutes(house, identity.version)
        },
        troubles: () => house.troubles().map(({ sentence }) => sentence),
        versionOf(address) {
          const name = address.split('/')[1]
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
        site: siteDir === undefined ? undefined : openStaticSite(siteDir),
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
}
