import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nearestOf } from './nearest.ts'

const options = [
  'allow-plaintext',
  'http.port',
  'log.level',
  'mq.disk-timeout',
  'token',
  'token-file',
  'xxl.token',
]

const cases: readonly [input: string, candidates: readonly string[], hint: string | undefined][] = [
  ['http.prot', options, 'http.port'],
  ['log.lvl', options, 'log.level'],
  ['xl.token', options, 'xxl.token'],
  ['token-fl', options, 'token-file'],
  ['allowplaintext', options, 'allow-plaintext'],
  ['disk-timeout', options, 'mq.disk-timeout'],
  ['http.token', options, 'token'],
  ['HTTP_TOKEN', ['XXL_TOKEN', 'TOKEN', 'HTTP_PORT'], 'TOKEN'],
  ['dead', ['send', 'dead-letters'], 'dead-letters'],
  ['allow-remote', options, undefined],
  ['mq.copy-timeout', options, undefined],
  ['services', ['list', 'overrides'], undefined],
  ['remove', ['remove-member-now', 'remove-all-users'], undefined],
  ['revoke-all-proofs', ['revoke'], undefined],
  ['', options, undefined],
]

for (const [input, candidates, hint] of cases) {
  test(`the hint for "${input}" is ${hint ?? 'none'}`, () => {
    assert.equal(nearestOf(input, candidates), hint)
  })
}
