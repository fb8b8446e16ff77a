/** Names of earlier releases keep working. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Secret } from '@settee/kit'
import { defineRules } from '../src/index.ts'
import { proxySettings, runMove, type ProxySettings } from '@settee/dbproxy/proxy'
import { startTestCluster } from './support/cluster.ts'

test('runMove reports its progress to "say" as it does to "onProgress"', async () => {
  await using cluster = await startTestCluster('postgres', { shardCount: 2 })
  const rules = defineRules({
    name: 'shop',
    shards: ['s0', 's1'],
    tables: { notes: { shard: 's1', from: { shard: 's0' } } },
  })
  const defaults = Object.entries(proxySettings).map(([key, setting]) => [key, setting.default])
  const settings = {
    ...Object.fromEntries(defaults),
    shards: new Secret(`s0=${cluster.urls['s0']},s1=${cluster.urls['s1']}`),
    replicas: new Secret(''),
  } as ProxySettings
  const messages: string[] = []
  const collect = (message: string): void => void messages.push(message)
  const request = { step: 'status', signal: new AbortController().signal } as const
  await runMove(rules, settings, { ...request, onProgress: collect })
  await runMove(rules, settings, { ...request, say: collect })
  assert.match(messages[0]!, /^notes: .*stage: declared/)
  assert.deepEqual(messages, [messages[0], messages[0]])
})
