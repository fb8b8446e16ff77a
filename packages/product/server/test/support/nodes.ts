/** Shared code for tests with several control planes. */
import assert from 'node:assert/strict'
import type { RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { listenerAddressOf } from '@settee/test-support/control-plane'
import { until } from '@settee/test-support/until'
import type { TestCluster } from '@settee/test-support/test-cluster'

export const quiet = { 'log.level': 'error' }

export { listenerAddressOf }

/** Starts two nodes: a leader, and a follower that is ready to take over. */
export async function startPair(nodes: TestCluster, settings: Record<string, string> = quiet) {
  const pair = [await nodes.start(0, settings), await nodes.start(1, settings)] as const
  await until(() => pair[1].context.notReadyReasons().length === 0)
  return pair
}

/** Calls the API, and retries after a 503. With `fields` it sends a change. */
export async function call<Body>(node: RunningApp, route: string, fields?: object): Promise<Body> {
  const [method, path] = route.split(' ') as [string, string]
  const headers = { 'content-type': 'application/json' }
  const change = fields && { body: JSON.stringify({ by: 'ada', ...fields }) }
  const answer = await until(async () => {
    const one = await ask(listenerAddressOf(node), `/api/v1${path}`, { method, headers, ...change })
    return one.status === 503 ? undefined : one
  })
  assert.equal(answer.status, 200, answer.text)
  return answer.json()
}
