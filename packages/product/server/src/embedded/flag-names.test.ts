import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FlagNames } from './flag-names.ts'

const keys = ['data', 'journal', 'token', 'url', 'namespace', 'config.key', 'mq.min-free']
const names = new FlagNames(keys, true)

test('settings get the names that the application takes, once', () => {
  for (const [text, expected] of [
    ['raise --mq.min-free.', 'raise --embedded.mq.min-free.'],
    [
      'set SETTEE_CONFIG_KEY (--config.key)',
      'set SETTEE_EMBEDDED_CONFIG_KEY (--embedded.config.key)',
    ],
    ['db/settee refuses the login of --journal', 'db/settee refuses the login of --embedded'],
    [
      'run settee repair --data x, or set --data',
      'run settee repair --data x, or set --embedded.data',
    ],
  ] as const) {
    assert.equal(names.inText(text), expected)
    assert.equal(names.inText(expected), expected)
  }
  assert.equal(new FlagNames(keys, false).inText('set --data'), 'set --embedded')
})

test("commands, users' text, shared settings and error codes stay", () => {
  for (const text of [
    'run `settee repair --data ./x --dry-run`',
    'add --force --namespace a',
    'there is no topic "a \\" --mq.min-free"',
    'there is nothing at /--data or a--data',
    'check --token and SETTEE_URL (SETTEE_JOURNAL_LOCKED)',
  ])
    assert.equal(names.inText(text), text)
})

test("an incident keeps a user's error, and what an application reports", () => {
  const rename = (module: string, values: Record<string, string>) =>
    names.inIncident({
      id: '',
      kind: '',
      since: 0,
      page: '',
      module,
      values,
      message: 'bad --data; see --data',
    })
  assert.equal(rename('job', { problem: 'bad --data' }).message, 'bad --data; see --embedded.data')
  assert.equal(rename('application', {}).message, 'bad --data; see --data')
  assert.partialDeepStrictEqual(rename('cluster', { problem: 'bad --data' }), {
    message: 'bad --embedded.data; see --embedded.data',
    values: { problem: 'bad --embedded.data' },
  })
})
