/** Turns a written configuration into a `MeshConfig`. docs/sidecar/configuration.md lists the keys. */
import { dirname, resolve } from 'node:path'
import { checkRules, type WrittenRules } from '@settee/guard/internal'
import {
  isSetteeError,
  messageOf,
  parseDataFile,
  readDataFile,
  resolveLiterals,
} from '@settee/kit/internal'
import { checkApplication } from '../application/checks.ts'
import { badConfig } from '../errors.ts'
import { readAccessLogs } from './access-logs.ts'
import { readApplication } from './application.ts'
import { advise, Field, type Origin } from './field.ts'
import { filesIn, unresolvedFiles, type Files } from './files.ts'
import { readFilter } from './filters.ts'
import { checkAddress } from './listener-address.ts'
import { defaultLimits } from './model.ts'
import type { Limits, ListenerConfig, MeshConfig, ServerTls } from './model.ts'
import { isMosnDocument, translateMosn } from './mosn/servers.ts'
import { defaultRouteKeys, formatProtocols, protocolsOf, readProtocols } from './routes.ts'
import { readRoutes, type RouteScope } from './routes.ts'
import { readUpstream } from './upstreams.ts'

export interface MeshDocument {
  readonly config: MeshConfig
  /** What the operator should know about the translation of a configuration of MOSN. */
  readonly notices: readonly string[]
}

/**
 * Checks a parsed document without reading any file. Certificates and filters in the result are the
 * paths as written, so a sidecar cannot run it.
 * @throws SETTEE_MESH_BAD_CONFIG with the path of the first problem.
 */
export function checkMeshDocument(value: unknown): MeshDocument {
  return readDocument(value, {}, unresolvedFiles)
}

/**
 * Like {@link checkMeshDocument}, and reads the certificates. Paths are relative to `dir`.
 * @param onPath is told of each certificate or key file, also if reading it then fails.
 */
export function resolveMeshDocument(
  value: unknown,
  dir: string,
  onPath?: (path: string) => void,
): MeshDocument {
  return readDocument(value, {}, filesIn(dir, onPath))
}

/** Like {@link resolveMeshDocument}, for a YAML or JSON file. Errors name the line. */
export function readMeshFile(path: string, onPath?: (path: string) => void): MeshDocument {
  try {
    const { fields, positionOf } = readDataFile(path)
    return readDocument(fields, { positionOf }, filesIn(dirname(resolve(path)), onPath))
  } catch (error) {
    throw isSetteeError(error, 'SETTEE_CONFIG_BAD_FILE') ? badConfig(error.message) : error
  }
}

/** Reads YAML or JSON text. Errors name `name` and the line. */
export function readMeshText(text: string, name: string, files: Files): MeshDocument {
  try {
    const { fields, positionOf } = parseDataFile(text, name)
    return readDocument(fields, { positionOf }, files)
  } catch (error) {
    throw isSetteeError(error, 'SETTEE_CONFIG_BAD_FILE') ? badConfig(error.message) : error
  }
}

function readDocument(value: unknown, origin: Origin, files: Files): MeshDocument {
  if (isMosnDocument(value)) return translateMosn(value, origin, files)
  return { config: readConfig(new Field(value, origin), files), notices: [] }
}

function readConfig(root: Field, files: Files): MeshConfig {
  const keys = root.keys([
    'listeners',
    'upstreams',
    'application',
    'limits',
    'rules',
    'tracing',
    'accessLog',
  ])
  const upstreams = keys.upstreams.entries().map((one) => readUpstream(one, files))
  const routeNames = new Set<string>()
  const accessLogs = keys.accessLog.optional((one) => readAccessLogs(one, files))
  const listeners: ListenerConfig[] = []
  for (const field of keys.listeners.entries()) {
    const listener = readListener(field, { upstreams, routeNames }, files)
    checkAddress(field.get('address'), listener, listeners, upstreams)
    listeners.push({ ...listener, accessLogs: listener.accessLogs ?? accessLogs })
  }
  if (listeners.length === 0) keys.listeners.refuse('must contain at least one listener')
  if (keys.listeners.entries().every((one) => one.get('accessLog').isSet))
    keys.accessLog.refuseIfSet('each listener has its own "accessLog"')
  const routes = listeners.flatMap((listener) => listener.routes)
  const targets = routes.flatMap(({ to, mirror }) => [...to, ...(mirror ? [mirror] : [])])
  const filters = listeners.flatMap((listener) => listener.filters)
  const calledNames = filters.flatMap(({ wasm }) => wasm?.upstreams ?? [])
  const usedNames = new Set([...targets.map(({ upstream }) => upstream), ...calledNames])
  for (const field of keys.upstreams.entries()) {
    if (!usedNames.has(field.key)) field.refuseIfSet('no route names it; remove it')
    if (upstreams.some((one) => one.name === field.key && one.bindsConnections))
      checkBinding(field, listeners)
  }
  const config: MeshConfig = {
    listeners,
    upstreams,
    application: keys.application.section((one) => readApplication(one, listeners)),
    limits: readLimits(keys.limits),
    rules: keys.rules.section((one) => readRules(one, [...routeNames])),
    tracing: keys.tracing.oneOf(['failures', 'sampled', 'all'], 'sampled'),
  }
  try {
    checkApplication(config, true)
  } catch (error) {
    keys.application.refuse(`is invalid: ${messageOf(error)}`)
  }
  return config
}

const listenerKeys = [
  'address',
  'protocols',
  'tls',
  'intercept',
  'ignoreHalfClose',
  'filters',
  'routes',
  'accessLog',
] as const

function readListener(
  field: Field,
  scope: Omit<RouteScope, 'listener'>,
  files: Files,
): ListenerConfig {
  const keys = field.keys([...listenerKeys, ...defaultRouteKeys])
  if (!keys.address.isSet) keys.address.refuse('is missing; write one such as 127.0.0.1:12220')
  const listener = {
    name: field.name(field.key),
    ...keys.address.address(0),
    protocols: readProtocols(keys.protocols) ?? (['bolt', 'dubbo', 'http1', 'http2'] as const),
    tls: keys.tls.optional((one) => readServerTls(one, files)),
    intercept: keys.intercept.optional((one) => one.oneOf(['redirect', 'tproxy'])),
    accessLogs: keys.accessLog.optional((one) => readAccessLogs(one, files)),
    filters: keys.filters.list().map((one) => readFilter(one, files, scope.upstreams)),
  }
  if (!listener.protocols.includes('http1'))
    keys.ignoreHalfClose.refuseIfSet('the listener does not serve http')
  return {
    ...listener,
    ...(keys.ignoreHalfClose.boolean(false) && { ignoresHalfClose: true }),
    routes: readRoutes(field, { ...scope, listener }),
  }
}

/** Other protocols share their connections, which the operator must not find out from a leak. */
function checkBinding(field: Field, listeners: readonly ListenerConfig[]): void {
  for (const { routes, protocols } of listeners) {
    for (const { name, match, to } of routes) {
      const shared = protocolsOf(match, protocols).filter((one) => one !== 'http1' && one !== 'tcp')
      if (shared.length === 0 || !to.some(({ upstream }) => upstream === field.key)) continue
      const problem = `the route "${name}" also serves ${formatProtocols(shared)}`
      field
        .get('bindConnections')
        .refuse(`applies only to http, but ${problem}; give it or its listener protocols: http`)
    }
  }
}

function readServerTls(field: Field, files: Files): ServerTls {
  field.mapping()
  const { cert, key, ca, allowPlaintext } = field.keys(['cert', 'key', 'ca', 'allowPlaintext'])
  return {
    cert: files.pem(cert),
    key: files.pem(key),
    ca: ca.optional((one) => files.pem(one)),
    allowsPlaintext: allowPlaintext.boolean(false),
  }
}

function readLimits(field: Field): Limits {
  const names = Object.keys(defaultLimits) as (keyof Limits)[]
  const keys = field.keys(names)
  const read = (name: keyof Limits): number => {
    const [one, usual] = [keys[name], defaultLimits[name]!]
    const maxBytes = name === 'maxHeldBytes' ? 2 ** 36 : 2 ** 30
    // HTTP/2 starts each window at 65,535 bytes.
    if (name === 'http2StreamWindowBytes') return one.sizeBytes(65_535, 2 ** 28, usual)
    if (name === 'http2ConnectionWindowBytes') {
      const streamBytes = read('http2StreamWindowBytes')
      return one.sizeBytes(streamBytes, maxBytes, Math.max(usual, streamBytes))
    }
    if (name.endsWith('Bytes')) return one.sizeBytes(1024, maxBytes, usual)
    if (!name.endsWith('Ms')) return one.integer(1, 10_000_000, usual)
    return one.durationMs(name === 'idleTimeoutMs' || name === 'drainTimeoutMs' ? 0 : 1, usual)
  }
  const limits = { ...defaultLimits, ...Object.fromEntries(names.map((one) => [one, read(one)])) }
  if (limits.maxHeldBytes < limits.maxFrameBytes)
    field.refuse(`needs a maxHeldBytes of at least maxFrameBytes, which is ${limits.maxFrameBytes}`)
  return limits
}

function readRules(field: Field, routeNames: readonly string[]): WrittenRules {
  const keys = field.keys(['flow', 'degrade', 'system', 'adaptive'])
  for (const [kind, list] of Object.entries(keys)) {
    if (!Array.isArray(list.value ?? [])) list.refuse('must be a list of rules')
    for (const rule of list.list()) {
      try {
        checkRules({ [kind]: [resolveLiterals(rule.value)] })
      } catch (error) {
        rule.refuse(`is invalid: ${messageOf(error)}`)
      }
      if (rule.get('clusterMode').value === true)
        rule.get('clusterMode').refuseIfSet('it needs a rule that the control plane publishes')
      for (const resource of [rule.get('resource'), rule.get('refResource')]) {
        const name = resource.value ? resource.text() : undefined
        if (name === undefined || routeNames.includes(name)) continue
        resource.refuseIfSet(`no route has that name; ${advise(name, routeNames)}`)
      }
    }
  }
  const given = field.entries().filter(({ value }) => value !== null)
  return Object.fromEntries(given.map(({ key, value }) => [key, resolveLiterals(value)]))
}
