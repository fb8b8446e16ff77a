import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeOptions, connectionOptions } from '@settee/boot/cli'
import { parseOptions } from './parse-options.ts'

test('a change is refused if an argument was not UTF-8, but a search is not', () => {
  assert.throws(
    () => parseOptions({ ...connectionOptions, ...changeOptions }, ['title=K\ufffdln']),
    /an argument is not UTF-8/,
  )
  assert.deepEqual(parseOptions(connectionOptions, ['K\ufffdln']).positional, ['K\ufffdln'])
})

test('a command accepts the variables of an application that embeds the control plane', (t) => {
  const { env } = process
  t.after(() => void (process.env = env))
  const readUrl = (variables: Record<string, string>, ...argv: string[]): unknown => {
    process.env = { SETTEE_SHOP_CURRENCY: 'EUR', ...variables }
    return parseOptions(connectionOptions, argv).options['url']
  }
  assert.throws(() => readUrl({}), /SETTEE_SHOP_CURRENCY belongs to no option/)
  for (const name of ['SETTEE_EMBEDDED', 'SETTEE_EMBEDDED_DATA'])
    assert.equal(readUrl({ [name]: '/tmp/settee' }), 'http://127.0.0.1:7091')
  const port = { SETTEE_EMBEDDED_HTTP_PORT: '7100' }
  assert.equal(readUrl(port), 'http://127.0.0.1:7100')
  assert.equal(readUrl({ ...port, SETTEE_TLS_CERT: 'shop.crt' }), 'https://127.0.0.1:7100')
  assert.equal(readUrl({ ...port, SETTEE_URL: 'http://a:1' }), 'http://a:1')
  assert.equal(readUrl(port, '--url=http://b:1'), 'http://b:1')
})
