import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseConfig, parseSetting } from './config.ts'
import { Secret } from './secret.ts'
import { TokenList } from './token-list.ts'

const code = 'SETTEE_CONFIG_BAD_VALUE'
const read = (type: 'durationMs' | 'sizeBytes', text: string) =>
  parseSetting('it', { type, default: 0, summary: '' }, text)

test('a duration may have a fraction and several units, if it is whole ms', () => {
  // prettier-ignore
  const meant = {
    '250': 250, '0.5s': 500, '.5s': 500, '1.1s': 1100, '1m30s': 90_000, '1h 30m': 5_400_000,
    '30 s': 30_000, '1.5d': 129_600_000, '2000us': 2, '1s500ms': 1500, '0s': 0,
  }
  for (const [text, ms] of Object.entries(meant)) assert.equal(read('durationMs', text), ms, text)
  for (const text of ['', '1.5', '0.5ms', '1ns', '1m30', '-1s', '1,5s', '5M', 's', '99999999999d'])
    assert.throws(() => read('durationMs', text), { code }, text)
})

test('a size may be written as Spring, MOSN and Kubernetes write it, unless it is ambiguous', () => {
  for (const text of ['16777216', '16MiB', '16MB', '16Mi', '16mb', '16 MB', '16384KB'])
    assert.equal(read('sizeBytes', text), 2 ** 24, text)
  assert.equal(read('sizeBytes', '1.5Gi'), 1.5 * 2 ** 30)
  for (const text of ['16M', '16m', '1.5', '1.5B', '16MiBs', '-1KB', '1,024KB', '9999999TB'])
    assert.throws(() => read('sizeBytes', text), { code }, text)
})

test('a variable loses its line end and byte order mark, but no other character', () => {
  const schema = { name: { type: 'string', default: '', summary: '' } } as const
  for (const text of [' a\nb ', ' a\nb \n', ' a\nb \r\n', ' a\nb \r', '\ufeff a\nb \n\n'])
    assert.equal(parseConfig(schema, { env: { SETTEE_NAME: text } }).config.name, ' a\nb ')
  assert.equal(new TokenList(new Secret('from-a-file\r\n')).reveal(), 'from-a-file')
})

test('a setting whose name starts with x- is read although it defines an anchor', () => {
  const port = { type: 'port', default: 0, summary: '' } as const
  const text = 'x-ray: &ray { port: 7 }\nx-other: &other 1\nhttp: *ray'
  const { config } = parseConfig(
    { 'x-ray.port': port, 'http.port': port },
    { file: { path: 'a.yaml', text } },
  )
  assert.deepEqual(config, { 'x-ray.port': 7, 'http.port': 7 })
})
