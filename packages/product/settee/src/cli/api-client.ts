/** Calls API methods of the control plane for a command. */
import { randomUUID } from 'node:crypto'
import { tlsSettings, type Module } from '@settee/boot/internal'
import { subjectOf } from '@settee/boot/internal/api'
import type { ApiClient, Fields } from '@settee/boot/internal/cli'
import { splitPathFields } from '@settee/boot/internal/path-fields'
import { readToken } from '@settee/boot/internal/token-files'
import { isSetteeError, Secret, type AnyMethod } from '@settee/kit/internal'
import { createControlPlane } from '@settee/server/internal'
import { isChange } from './requests.ts'
import { sendRequest, type Target } from './send-request.ts'

/** @param options the values of `connectionOptions`, and of `changeOptions` for changes. */
export function createClient(options: Fields): ApiClient {
  const target = targetOf(options)
  const { by, why } = options
  const commandId = (options['request-id'] as string | undefined) || randomUUID()
  let changeCount = 0
  async function call(method: AnyMethod, request: Fields = {}): Promise<unknown> {
    const { name, api } = findModule(method)
    const http = method.http!
    if (!isChange(http)) return sendToRoute(target, name, http, request)
    const subject = 'ifMatch' in request ? undefined : subjectOf(method, request)
    const ifMatch = subject?.valuesOf(
      await call(api!.methods[subject.read]!, subject.request).catch(toNullIfAbsent),
    )
    // The id is the same in each run of a command, even if the command sends several changes.
    const requestId = request['dryRun'] === true ? undefined : `${commandId}/${++changeCount}`
    const fields = { ifMatch, ...request, by, why, requestId }
    return sendToRoute({ ...target, commandId }, name, http, fields)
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

function toNullIfAbsent(error: unknown): null {
  if (isSetteeError(error, 'SETTEE_CLI_REFUSED') && error.details?.['status'] === 404) return null
  throw error
}

function findModule(method: AnyMethod): Module {
  const { modules } = createControlPlane()
  const module = modules.find(({ api }) => Object.values(api?.methods ?? {}).includes(method))
  if (module === undefined) throw new Error(`no module of the control plane serves ${method.http}`)
  return module
}

/** Fields go into the path if the route names them, otherwise into the query or the body. */
function sendToRoute(
  target: Target,
  moduleName: string,
  http: string,
  request: Fields,
): Promise<unknown> {
  const fields = Object.fromEntries(
    Object.entries(request).filter(([, value]) => value !== undefined),
  )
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
