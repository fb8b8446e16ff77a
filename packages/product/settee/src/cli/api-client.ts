/** Calls API methods of the control plane for a command. */
import { tlsSettings } from '@settee/boot/internal'
import type { ApiClient, Fields } from '@settee/boot/internal/cli'
import { splitPathFields } from '@settee/boot/internal/path-fields'
import { readToken } from '@settee/boot/internal/token-files'
import { isSetteeError, Secret, type AnyMethod } from '@settee/kit/internal'
import { createControlPlane } from '@settee/server/internal'
import { fillSuccessorFields, omitDeprecatedFields } from './deprecated-fields.ts'
import { checkLaterFields } from './later-fields.ts'
import { isChange } from './requests.ts'
import { sendRequest, type Target } from './send-request.ts'

/** @param options the values of `connectionOptions`, and of `changeOptions` for changes. */
export function createClient(options: Fields): ApiClient {
  const target = targetOf(options)
  const { by, why } = options
  const send = (moduleName: string, { http }: AnyMethod, request: Fields): Promise<unknown> =>
    sendToRoute(target, moduleName, http!, { ...request, ...(isChange(http!) && { by, why }) })

  async function call(method: AnyMethod, request: Fields = {}): Promise<unknown> {
    const { moduleName, predecessor } = locateMethod(method)
    await checkLaterFields(moduleName, request, () =>
      sendToRoute(target, 'system', 'GET /overview', {}),
    )
    try {
      const response = await send(moduleName, method, request)
      // The response of a deprecated method is returned unchanged.
      return method.replacedBy === undefined ? fillSuccessorFields(response, method) : response
    } catch (error) {
      const isNotFound = isSetteeError(error) && error.details?.['status'] === 404
      if (!isNotFound || predecessor === undefined) throw error
      // The control plane is of an earlier release, and has only the deprecated route.
      const response = await send(moduleName, predecessor, request)
      return omitDeprecatedFields(fillSuccessorFields(response, predecessor), predecessor)
    }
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

/** Finds the module that serves a method, and the deprecated method that it has replaced. */
function locateMethod(method: AnyMethod): {
  moduleName: string
  predecessor: AnyMethod | undefined
} {
  for (const { name, api } of createControlPlane().modules) {
    const methods = api?.methods ?? {}
    if (!Object.values(methods).includes(method)) continue
    const isPredecessor = ({ replacedBy }: AnyMethod): boolean =>
      replacedBy !== undefined && methods[replacedBy] === method
    return { moduleName: name, predecessor: Object.values(methods).find(isPredecessor) }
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
