/**
 * The HTTP API as its contracts say it: the address of a GET is where it is asked, the key under
 * which its answer is kept, and the topic that brings the next one. Relative to the page, so that it
 * also works behind a path prefix.
 */
import type { Shown } from '@settee/boot/api'
import type { AnyMethod, Contract, Methods, RequestOf, ResponseOf } from '@settee/kit/contract'
import { fillAddress, type Fields } from '../address.ts'

/** The API of a module of the control plane. */
export interface Api<Offered extends Methods = Methods> {
  /** Such as `tx`. */
  readonly module: string
  readonly contract: Contract<Offered>
}

/** What a method answers, for readers. */
export type AnswerOf<One extends AnyMethod> = Shown<ResponseOf<One>>

/** What may be said to a method; the server fills in the rest. */
export type Question<One extends AnyMethod> = {
  readonly [Field in keyof RequestOf<One>]?: RequestOf<One>[Field] | undefined
}

/** Who changes something by hand, and why. */
export interface Reason {
  readonly by: string
  readonly why: string
}

/** What the control plane answered instead of the thing asked for. */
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

/** Where a method is below `/api/v1`, such as `/tx/transactions?state=failed`. */
export function addressOf<Offered extends Methods, Name extends keyof Offered & string>(
  { module, contract }: Api<Offered>,
  name: Name,
  request?: Question<Offered[Name]>,
): string {
  return `/${module}${fillAddress(routeOf(contract.methods[name]).pattern, request)}`
}

export async function ask(address: string, signal: AbortSignal): Promise<unknown> {
  return (await open(address, { signal })).json()
}

/** Calls a method that changes something. */
export async function change(
  { module, contract }: Api,
  name: string,
  request: Fields,
  reason: Reason,
): Promise<unknown> {
  const { verb, pattern } = routeOf(contract.methods[name])
  const inPath = Array.from(pattern.matchAll(/:(\w+)/g), ([, field]) => field!)
  const [path, body] = [true, false].map((isInPath) =>
    Object.fromEntries(
      Object.entries(request).filter(([field]) => inPath.includes(field) === isInPath),
    ),
  )
  const answer = await open(`/${module}${fillAddress(pattern, path)}`, {
    method: verb,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...body, ...reason }),
  })
  return answer.json()
}

/** Follows GETs: each event is called by the address of one and carries its newest answer. */
export async function openEvents(
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<ReadableStream<Uint8Array>> {
  const query = new URLSearchParams(addresses.map((address) => ['follow', address]))
  const { body } = await open(`/events?${query}`, { signal })
  if (body === null) throw new Error('the event stream has no body')
  return body
}

/** Trades a token for a cookie that lets this browser in. */
export async function signIn(token: string): Promise<void> {
  const response = await fetch(`./?${new URLSearchParams({ token })}`)
  if (!response.ok) throw await readError(response)
}

/** Asks the login; with a body it is a POST. */
export async function askLogin<Answer>(word: string, body?: object): Promise<Answer> {
  const init = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  return (await open(`/../login/${word}`, body ? init : {})).json() as Promise<Answer>
}

/** Whether the role of the reader is too low for what was asked. */
export function isForbidden(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403
}

function routeOf(method: AnyMethod | undefined): { verb: string; pattern: string } {
  const [verb, pattern] = method?.http?.split(' ') ?? []
  if (verb === undefined || pattern === undefined) throw new Error('this method is not on HTTP')
  return { verb, pattern }
}

async function open(address: string, init: RequestInit): Promise<Response> {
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
    return new ApiError(status, `the control plane answered ${status} ${statusText}`)
  }
}
