/** What `settee config VERB APPLICATION` does, for a program. */
import type { ApplicationView, Release } from '@settee/config/api'
import type { ServiceName } from './contracts.ts'

export function showSettings(httpUrl: string, name: ServiceName): Promise<ApplicationView> {
  return call(httpUrl, name, {})
}

export function changeSettings(
  httpUrl: string,
  path: `${ServiceName}/${'set' | 'replace' | 'rollout'}`,
  request: object,
): Promise<Release> {
  const body = JSON.stringify({ by: 'shopkeeper', ...request })
  return call(httpUrl, path, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
}

async function call<Answer>(httpUrl: string, path: string, init: RequestInit): Promise<Answer> {
  const response = await fetch(`${httpUrl}/api/v1/config/applications/${path}`, init)
  if (!response.ok) throw new Error(`${path} is refused: ${await response.text()}`)
  return (await response.json()) as Answer
}
