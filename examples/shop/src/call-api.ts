/** What `settee NOUN VERB` does, for a program. */
import { randomUUID } from 'node:crypto'
import type { ApplicationView, Release } from '@settee/config/api'
import type { ServiceName } from './contracts.ts'

/** Of nodes that listen beyond loopback; others ask for none. */
export const token: string = randomUUID()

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

/** The answer as it is. @param path below `/api/v1/`, unless it begins with a slash. */
export function askApi(httpUrl: string, path: string, init?: RequestInit): Promise<Response> {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` }
  return fetch(new URL(path, `${httpUrl}/api/v1/`), { ...init, headers })
}
