/**
 * The client of the HTTP API, driven by the contracts. The address of a GET request is also its
 * cache key and its event topic. Addresses are relative to the page, so that the console works
 * behind a path prefix.
 */
import type { Shown } from '@settee/boot/internal/api'
import { splitPathFields } from '@settee/boot/internal/path-fields'
import type { AnyMethod, Methods, RequestOf, ResponseOf } from '@settee/kit/internal/contract'
import { fillAddress, type Fields } from '../address.ts'
import { consoleCatalog } from '../messages/message-catalog.ts'
import type { Api } from './module-api.ts'

/** The read-only response type of a method. */
export type AnswerOf<ApiMethod extends AnyMethod> = Shown<ResponseOf<ApiMethod>>

/** The request type of a method. The server fills in the defaults of omitted fields. */
export type Question<ApiMethod extends AnyMethod> = {
  readonly [Field in keyof RequestOf<ApiMethod>]?: RequestOf<ApiMethod>[Field] | undefined
}

/** The operator who makes a change, and the reason. */
export interface Reason {
  readonly by: string
  readonly why: string
}

/** An error response of the control plane. */
export class ApiError extends Error {
  override readonly name = 'ApiError'
  readonly status: number
  readonly code: string

  constructor(status: number, message: string, code = '') {
    super(message)
    this.status = status
    this.code = code
  }
}

/** Returns the address of a method below `/api/v1`, such as `/tx/transactions?state=failed`. */
export function addressOf<ApiMethods extends Methods, Name extends keyof ApiMethods & string>(
  { module, contract }: Api<ApiMethods>,
  name: Name,
  request?: Question<ApiMethods[Name]>,
): string {
  return `/${module}${fillRoute(routeOf(contract.methods[name]).pattern, request)}`
}

/** Like `fillAddress`, but also for the values that a browser removes from the path of a request. */
function fillRoute(pattern: string, fields: Fields = {}): string {
  const { path, query } = splitPathFields(pattern, fields)
  const address = fillAddress(pattern, { ...fields, ...path })
  const carried = String(new URLSearchParams(query))
  return carried === '' ? address : `${address}${address.includes('?') ? '&' : '?'}${carried}`
}

/** Sends a GET request. */
export async function ask(address: string, signal: AbortSignal): Promise<unknown> {
  return (await fetchApi(address, { signal })).json()
}

/**
 * Calls an API method that changes state, and sends the operator's name and reason with the
 * request.
 */
export async function change(
  { module, contract }: Api,
  name: string,
  request: Fields,
  reason: Reason,
): Promise<unknown> {
  const { verb, pattern } = routeOf(contract.methods[name])
  const pathFields = Array.from(pattern.matchAll(/:(\w+)/g), ([, field]) => field!)
  const [path, body] = [true, false].map((isInPath) =>
    Object.fromEntries(
      Object.entries(request).filter(([field]) => pathFields.includes(field) === isInPath),
    ),
  )
  const response = await fetchApi(`/${module}${fillRoute(pattern, path)}`, {
    method: verb,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...body, ...reason }),
  })
  return response.json()
}

/**
 * Opens an event stream. Each event is named after one of the addresses and carries its newest
 * response, except for `failure`, which reports that an address cannot be read.
 */
export async function openEvents(
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<ReadableStream<Uint8Array>> {
  const query = new URLSearchParams(addresses.map((address) => ['follow', address]))
  const { body } = await fetchApi(`/events?${query}&failures=true`, { signal })
  if (body === null) throw new Error('the event stream has no body')
  return body
}

/** Exchanges a token for a cookie that authenticates this browser. */
export async function signIn(token: string): Promise<void> {
  const response = await fetch(`./?${new URLSearchParams({ token })}`)
  if (!response.ok) throw await readError(response)
}

/** Sends a request to a route below `/api/login/`: POST if there is a body, otherwise GET. */
export async function askLogin<Answer>(route: string, body?: object): Promise<Answer> {
  const init = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  return (await fetchApi(`/../login/${route}`, body ? init : {})).json() as Promise<Answer>
}

/** Whether the request failed because the user's role is too low. */
export function isForbidden(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403
}

function routeOf(method: AnyMethod | undefined): { verb: string; pattern: string } {
  const [verb, pattern] = method?.http?.split(' ') ?? []
  if (verb === undefined || pattern === undefined) throw new Error('this method has no HTTP route')
  return { verb, pattern }
}

async function fetchApi(address: string, init: RequestInit): Promise<Response> {
  const response = await fetch(`api/v1${address}`, init)
  if (!response.ok) throw await readError(response)
  return response
}

async function readError(response: Response): Promise<ApiError> {
  const { status, statusText } = response
  try {
    const { error } = (await response.json()) as { error: { message: string; code: string } }
    return new ApiError(status, error.message, error.code)
  } catch {
    return new ApiError(
      status,
      consoleCatalog.format('console.unexpectedStatus', { status: `${status} ${statusText}` }),
    )
  }
}
