/** What `settee NOUN VERB` does, for a program. */
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { ApplicationView, Release } from '@settee/config/api'
import type { ServiceName } from './contracts.ts'

/** Of nodes that listen beyond loopback; others ask for none. */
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

/** A POST with `request`, else a GET. Throws what the control plane refuses. */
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
  if (!response.ok) throw new Error(`${path} is refused: ${await response.text()}`)
  return (await response.json()) as Answer
}

/**
 * The answer as it is. A machine that stalls may change the leader at any time: so it asks again after
 * 503, which says that nothing was done, and after a question that got no answer.
 */
export async function askApi(
  httpUrl: string,
  path: string,
  change?: RequestInit,
): Promise<Response> {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` }
  const ask = () => fetch(`${httpUrl}/api/v1/${path}`, { ...change, headers })
  for (let attempt = 1; attempt < maxAttempts; attempt++) {
    const response = await (change ? ask() : ask().catch(() => undefined))
    if (response !== undefined && response.status !== 503) return response
    await response?.body?.cancel()
    await pause(pauseMs, undefined, { ref: false })
  }
  return ask()
}
