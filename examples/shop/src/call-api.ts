/** What `settee NOUN VERB` does, for a program. */
import type { ApplicationView, Release } from '@settee/config/api'
import type { ServiceName } from './contracts.ts'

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
  const response = await fetch(
    `${httpUrl}/api/v1/${path}`,
    request && {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ by: 'shopkeeper', ...request }),
    },
  )
  if (!response.ok) throw new Error(`${path} is refused: ${await response.text()}`)
  return (await response.json()) as Answer
}
