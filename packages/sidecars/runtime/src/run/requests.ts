/** `settee runtime invoke` and `publish`: one request to the API of a runtime on this machine. */
import { request, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import { print, printError, usageError } from '@settee/boot/internal/cli'
import { messageOf, readTextFile, readVariable } from '@settee/kit/internal'
import { tokenHeader } from '../api/token.ts'
import { listRuns } from './local/runs.ts'

interface ApiRequest {
  /** The application whose runtime gets the request. */
  readonly appId: string
  readonly method: string
  readonly path: string
  readonly body: string
  readonly contentType: string
}

type Flags = ReadonlyMap<string, string>

const cloudEventKeys = ['id', 'source', 'specversion', 'type', 'data']

/** @throws a usage error. */
export function invokeMethod(args: readonly string[]): Promise<void> {
  const flags = readFlags(args, { 'app-id': 'a', method: 'm', verb: 'v' })
  const appId = requireFlag(flags, 'app-id')
  const method = flags.get('verb') ?? 'POST'
  const path = `invoke/${appId}/method/${requireFlag(flags, 'method')}`
  const body = readData(flags)
  return send(
    { appId, method, path, body, contentType: 'application/json' },
    'App invoked successfully',
  )
}

/** @throws a usage error. */
export function publishEvent(args: readonly string[]): Promise<void> {
  const flags = readFlags(args, { 'publish-app-id': 'i', pubsub: 'p', topic: 't', metadata: 'm' })
  const appId = requireFlag(flags, 'publish-app-id')
  const names = ['pubsub', 'topic'].map((name) => encodeURIComponent(requireFlag(flags, name)))
  const metadata = parseObject(flags.get('metadata') ?? '{}')
  if (metadata === undefined) throw usageError('--metadata must be a JSON object')
  const query = new URLSearchParams()
  for (const [key, value] of Object.entries(metadata))
    query.set(`metadata.${key}`, typeof value === 'string' ? value : JSON.stringify(value))
  const path = `publish/${names.join('/')}?${query.toString()}`
  const body = readData(flags)
  const fields = parseObject(body) ?? {}
  const isCloudEvent = cloudEventKeys.every((key) => key in fields)
  const contentType = isCloudEvent ? 'application/cloudevents+json' : 'application/json'
  return send({ appId, method: 'POST', path, body, contentType }, 'Event published successfully')
}

/** @param letters the short form of each flag, besides those for the data. */
function readFlags(args: readonly string[], letters: Readonly<Record<string, string>>): Flags {
  const options = Object.fromEntries(
    Object.entries({ ...letters, data: 'd', 'data-file': 'f' }).map(([name, short]) => [
      name,
      { type: 'string' as const, short },
    ]),
  )
  try {
    const { values } = parseArgs({ args: [...args], options })
    return new Map(Object.entries(values).map(([name, value]) => [name, String(value)]))
  } catch (error) {
    throw usageError(messageOf(error))
  }
}

function requireFlag(flags: Flags, name: string): string {
  const value = flags.get(name)
  if (!value) throw usageError(`--${name} is required`)
  return value
}

function readData(flags: Flags): string {
  const path = flags.get('data-file')
  if (path === undefined) return flags.get('data') ?? ''
  if (flags.has('data')) throw usageError('give either --data or --data-file')
  try {
    return readTextFile(path)
  } catch (error) {
    throw usageError(`--data-file cannot be read: ${messageOf(error)}`)
  }
}

function parseObject(json: string): object | undefined {
  try {
    const value: unknown = JSON.parse(json)
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? value : undefined
  } catch {
    return undefined
  }
}

async function send(apiRequest: ApiRequest, successLine: string): Promise<void> {
  try {
    const response = await startRequest(apiRequest)
    const body = (await text(response)).trimEnd()
    if (response.statusCode! >= 400) throw new Error(`status ${response.statusCode} ${body}`)
    if (body !== '') print(body)
    print(successLine)
  } catch (error) {
    printError(`the request to "${apiRequest.appId}" has failed: ${messageOf(error)}`)
    process.exitCode = 1
  }
}

async function startRequest(apiRequest: ApiRequest): Promise<IncomingMessage> {
  const { appId, method, path, body, contentType } = apiRequest
  const run = (await listRuns()).find((one) => one.appId === appId && one.apiAddress !== undefined)
  if (run === undefined)
    throw new Error('it is not running on this machine, or another user has started it')
  const token = readVariable('DAPR_API_TOKEN')
  const headers = {
    'content-type': contentType,
    'content-length': Buffer.byteLength(body),
    ...(token !== undefined && { [tokenHeader]: token }),
  }
  return new Promise((resolve, reject) => {
    request(`http://${run.apiAddress}/v1.0/${path}`, { method, headers, agent: false }, resolve)
      .on('error', reject)
      .end(body)
  })
}
