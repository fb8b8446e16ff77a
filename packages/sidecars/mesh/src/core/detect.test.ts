import assert from 'node:assert/strict'
import { test } from 'node:test'
import { detectProtocol } from './detect.ts'

const samples = [
  ['bolt', '\x01\x01\x00\x01'],
  ['bolt', '\x01\x02\x00\x01'],
  ['bolt', '\x02\x02\x01\x00\x00'],
  ['dubbo', '\xda\xbb\xc2'],
  ['tls', '\x16\x03\x01'],
  ['http2', 'PRI * HTTP/2.0\r\n\r\nSM'],
  ['http1', 'PRINT /a?b HTTP/1.1\r\n'],
  ['http1', '\r\nGET / HTTP/1.0\r\n'],
  ['http1', 'GET /voil\xc3\xa0 HTTP/1.1\r\n'],
  ['tcp', 'GET key\r\n'],
  ['tcp', '*1\r\n$4\r\nPING\r\n'],
  ['tcp', '\xda\xda\x01'],
  ['tcp', '\x01\x09\x00\x01'],
  ['tcp', '\x00\x00\x00\x08'],
] as const

test('the first bytes give the right protocol or none, wherever they are cut', () => {
  for (const [expected, text] of samples) {
    const results = Array.from(text, (_, index) =>
      detectProtocol(Buffer.from(text.slice(0, index + 1).padEnd(40, '\xff'), 'latin1'), index + 1),
    )
    assert.deepEqual(new Set(results.filter(Boolean)), new Set([expected]), JSON.stringify(text))
  }
})

test('a request line without an end is not awaited forever', () => {
  const bytes = Buffer.from(`GET /${'a'.repeat(3000)}`)
  assert.equal(detectProtocol(bytes, 2000), undefined)
  assert.equal(detectProtocol(bytes, bytes.length), 'http1')
})
