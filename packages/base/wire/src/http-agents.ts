/** Chooses the module of Node, and the agent of the forward proxy, for a request to a URL. */
import type { Agent } from 'node:http'
import type * as Https from 'node:https'
import { findProxy, type Environment } from './proxy-rules.ts'

/** The timeout for opening a tunnel, and the lifetime of an unused connection, in ms. */
const idleTimeoutMs = 5000
/** Agents by the protocol of the target and the address of the proxy. */
const agents = new Map<string, Agent>()

/** The members that `node:http` and `node:https` have in common. */
export type HttpModule = Pick<typeof Https, 'request' | 'Agent'>

/** Loads `node:https` only when it is needed, because that takes time at the start. */
export function httpModuleFor({ protocol }: URL): HttpModule {
  return process.getBuiltinModule(protocol === 'https:' ? 'node:https' : 'node:http') as HttpModule
}

/**
 * The agent for `http.request` or `https.request` to `url`; undefined if no proxy applies.
 * @throws SETTEE_WIRE_BAD_OPTION.
 */
export function proxyAgentFor(url: URL, env: Environment): Agent | undefined {
  const proxy = findProxy(url, env)?.href
  if (proxy === undefined) return undefined
  const key = url.protocol + proxy
  if (!agents.has(key)) {
    const proxyEnv = { HTTP_PROXY: proxy, HTTPS_PROXY: proxy }
    agents.set(
      key,
      new (httpModuleFor(url).Agent)({ keepAlive: true, timeout: idleTimeoutMs, proxyEnv }),
    )
  }
  return agents.get(key)
}
