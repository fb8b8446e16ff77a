/** Calls the control plane's admin API, as the commands `settee NOUN VERB` do. */
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { ApplicationView, Release } from '@settee/config/internal/api'
import type { ServiceName } from './contracts.ts'

/** The API token. Only nodes that listen on more than loopback require it. */
export const token: string = randomUUID()

const maxAttempts = 60
const pauseMs = 250

export function showSettings(httpUrl: string, name: ServiceName): Promise<ApplicationView> {
  return callApi(httpUrl, `config/applications/${name}`)
}

export function changeSettings(
  httpUrl: string,
  path: `${ServiceName}/${'set' | 'replace' | 'rollout'}`,
  request: object,
): Promise<Release> {
  return callApi(httpUrl, `config/applications/${path}`, request)
}

/** Sends a POST if `request` is given, otherwise a GET. Throws if the control plane rejects it. */
export async function callApi<Answer>(
  httpUrl: string,
  path: string,
  request?: object,
): Promise<Answer> {
  const response = await askApi(
    httpUrl,
    path,
    request && {
      method: 'POST',
      body: JSON.stringify({ by: 'shopkeeper', ...request }),
    },
  )
  if (!response.ok) throw new Error(`the request to ${path} was rejected: ${await response.text()}`)
  return (await response.json()) as Answer
}

/**
 * Returns the raw response. On an overloaded machine the leader can change at any time, so two
 * cases are retried: a 503, which means that the request was not executed, and a read request that
 * got no response.
 */
export async function askApi(
  httpUrl: string,
  path: string,
  change?: RequestInit,
): Promise<Response> {
  // A control plane that the shop has not started itself has another token.
  const authorization = `Bearer ${process.env['SHOP_API_TOKEN'] ?? token}`
  const headers = { 'content-type': 'application/json', authorization }
  const sendRequest = () => fetch(`${httpUrl}/api/v1/${path}`, { ...change, headers })
  for (let attempt = 1; attempt < maxAttempts; attempt++) {
    const response = await (change ? sendRequest() : sendRequest().catch(() => undefined))
    if (response !== undefined && response.status !== 503) return response
    await response?.body?.cancel()
    await pause(pauseMs, undefined, { ref: false })
  }
  return sendRequest()
}
