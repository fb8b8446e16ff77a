/**
 * How a process keeps the flags and HTTP routes of an earlier release; see docs/reference/deprecated.md. Only
 * the control plane has any, and `@settee/server` describes them.
 *
 * A deprecated route calls its successors as the same caller, so their roles, guards and change
 * log apply to it.
 */
import { SetteeError, warnDeprecated, type Config, type ConfigSchema } from '@settee/kit/internal'
import type { Hono } from 'hono'
import type { ListenerInfo } from '../api.ts'
import type { Caller } from '../login.ts'
import { readJsonBody } from './json-body.ts'
import { refuseMounted } from './mounted-console.ts'

/** The option `compat` of `http()`. */
export interface Compat {
  /** Accepted as flags and variables, but left out of the help and the schema. */
  readonly settings: ConfigSchema
  /** Returns the current settings that the deprecated ones map to. */
  upgradeConfig(config: Config<ConfigSchema>): Config<ConfigSchema>
  /** The folder of the site to serve; undefined serves none. */
  findSiteDir(
    config: Readonly<Record<string, unknown>>,
    defaultDir: string | undefined,
  ): Promise<string | undefined>
  /** Further fields of the `ready` message to a parent process. */
  describeReady(listeners: readonly ListenerInfo[]): object
  readonly routes: readonly DeprecatedRoute[]
  /**
   * Returns the topics that an event stream requests with the deprecated parameters; undefined if
   * it uses none of them.
   */
  readTopics(query: URLSearchParams): readonly string[] | undefined
  /** Returns the deprecated route that serves such a topic, and the module that changes it. */
  findTopic(topic: string): { readonly address: string; readonly module: string } | undefined
}

/**
 * Calls an address below `/api/v1`: GET, or POST with a body. Throws the error in the response, if
 * there is one.
 */
export type CallApi = <Answer>(address: string, body?: object) => Promise<Answer>

/** An HTTP route of an earlier release, which is answered by calling today's API. */
export interface DeprecatedRoute {
  /** Below `/api/v1`, such as `GET /services/:dataId`. */
  readonly http: `${'GET' | 'POST'} /${string}`
  /** Named in the warning. */
  readonly successor: string
  answer(request: DeprecatedRequest, callApi: CallApi): Promise<object>
}

export interface DeprecatedRequest {
  /** Percent-encoded again, so that each is one segment of the successor's path. */
  readonly parameters: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  readonly body: Readonly<Record<string, unknown>>
}

/** RFC 9745: the time since which the routes are deprecated, in seconds since the Unix epoch. */
const deprecationHeader = `@${Date.UTC(2026, 11, 26) / 1000}`

export function addDeprecatedRoutes(api: Hono, routes: readonly DeprecatedRoute[]): Hono {
  for (const route of routes) {
    const [verb, path] = route.http.split(' ') as [string, string]
    api.on(verb, `/api/v1${path}`, async (context) => {
      refuseMounted((context.env as { readonly caller?: Caller } | undefined)?.caller)
      warnDeprecated(`${verb} /api/v1${path.replace('{.+}', '')}`, `use ${route.successor}`)
      context.header('deprecation', deprecationHeader)
      const { req, env } = context
      const encoded = Object.entries(req.param()).map(([name, value]) => [
        name,
        encodeURIComponent(String(value)),
      ])
      const request = {
        parameters: Object.fromEntries(encoded),
        query: new URL(req.url).searchParams,
        body: verb === 'POST' ? await readJsonBody(req.raw.body) : {},
      }
      return context.json(await route.answer(request, createCallApi(api, env)))
    })
  }
  return api
}

/** @param env identifies the caller. */
function createCallApi(api: Hono, env: unknown): CallApi {
  return async <Answer>(address: string, body?: object) => {
    const init = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
    const response = await api.request(`/api/v1${address}`, init, env as object)
    if (response.ok) return (await response.json()) as Answer
    const { error } = (await response.json()) as { error: { code: string; message: string } }
    throw new SetteeError(error.code, response.status === 503, error.message)
  }
}
