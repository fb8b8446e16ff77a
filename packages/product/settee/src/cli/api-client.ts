/** Calls API methods of the control plane for a command. */
import { tlsSettings } from '@settee/boot/internal'
import type { ApiClient, Fields } from '@settee/boot/internal/cli'
import { splitPathFields } from '@settee/boot/internal/path-fields'
import { readToken } from '@settee/boot/internal/token-files'
import { Secret, type AnyMethod } from '@settee/kit/internal'
import { createControlPlane } from '@settee/server/internal'
import { isChange } from './requests.ts'
import { sendRequest, type Target } from './send-request.ts'

/** @param options the values of `connectionOptions`, and of `changeOptions` for changes. */
export function createClient(options: Fields): ApiClient {
  const target = targetOf(options)
  const { by, why } = options
  async function call(method: AnyMethod, request: Fields = {}): Promise<unknown> {
    const http = method.http!
    const fields = { ...request, ...(isChange(http) && { by, why }) }
    return sendToRoute(target, findModuleName(method), http, fields)
  }
  return {
    call: call as ApiClient['call'],
    send: (verb, path, body) => sendRequest(target, verb, path, body),
  }
}

function targetOf(options: Fields): Target {
  const { url, token, timeout } = options
  const tls = Object.keys(tlsSettings).map((key) => [key, options[key] ?? ''])
  return {
    tls: Object.fromEntries(tls) as Record<string, string>,
    urls: String(url),
    // A command that calls no control plane has no --token.
    token: readToken(token instanceof Secret ? options : {}),
    timeoutMs: Number(timeout),
  }
}

function findModuleName(method: AnyMethod): string {
  for (const { name, api } of createControlPlane().modules) {
    if (Object.values(api?.methods ?? {}).includes(method)) return name
  }
  throw new Error(`no module of the control plane serves ${method.http}`)
}

/** Fields go into the path if the route names them, otherwise into the query or the body. */
function sendToRoute(
  target: Target,
  moduleName: string,
  http: string,
  request: Fields,
): Promise<unknown> {
  const fields = { ...request }
  const [verb, route] = http.split(' ') as [string, string]
  const split = splitPathFields(route, request)
  const path = route.replaceAll(/:(\w+)/g, (_match, field: string) => {
    delete fields[field]
    return encodeURIComponent(String(split.path[field]))
  })
  const parameters = new URLSearchParams({
    ...(verb === 'GET' && (fields as Record<string, string>)),
    ...split.query,
  })
  const query = verb === 'GET' || parameters.size > 0 ? `?${parameters}` : ''
  return sendRequest(target, verb, `v1/${moduleName}${path}${query}`, fields)
}
