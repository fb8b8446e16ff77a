import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fuzz, samples } from '../test/support/fuzz.ts'
import { readLeniently, readNodes, readOurs } from '../test/support/read-messages.ts'
import { BodyDecoder, chunked, FieldKind, HeadParser } from './internal.ts'

const post = (headers: string, body = '') =>
  `POST / HTTP/1.1\r\nHost: a\r\n${headers}\r\n\r\n${body}`
const chunks = (body: string) => post('Transfer-Encoding: chunked', body)
const everyByte = (text: string) => Array.from({ length: text.length }, (_, index) => index)

test('valid messages are read as node:http reads them, at every split', async () => {
  for (const text of samples) {
    const expected = await readNodes(text)
    assert.equal(expected.messages.length, text.startsWith('HTTP') ? 1 : 2)
    for (const cut of everyByte(text)) assert.deepEqual(readOurs(text, [cut]), expected)
    assert.deepEqual(readOurs(text, everyByte(text)), expected)
  }
})

const refusedByBoth: [status: number, text: string][] = [
  ...['+1', '-1', '1 1', '1,1', '0x1', '1.0', '', '9'.repeat(20)].map(
    (length): [number, string] => [400, post(`Content-Length: ${length}`, 'x')],
  ),
  [400, post('Content-Length: 1\r\nContent-Length: 1', 'x')],
  [400, post('Content-Length: 5\r\nTransfer-Encoding: chunked', '0\r\n\r\n')],
  [400, post('Transfer-Encoding: chunked\r\nContent-Length: 5', '0\r\n\r\n')],
  [400, post('Transfer-Encoding : chunked')],
  [400, post('Transfer-Encoding:\r\n chunked')],
  [501, post('Transfer-Encoding: chunked, identity', '0\r\n\r\n')],
  [400, post('A: b\nContent-Length: 0')],
  [400, post('A: b\rContent-Length: 0')],
  [400, post('A: \0')],
  [400, post(': a')],
  [400, 'GET / HTTP/1.1\nHost: a\n\n'],
  [400, 'get / HTTP/1.1\r\nHost: a\r\n\r\n'],
  [505, 'GET / HTTP/1.2\r\nHost: a\r\n\r\n'],
  ...['1\nx', '1\r\nxx', '0x1\r\nx', ' 1\r\nx', '1 \r\nx', '-1\r\nx', '', '1;a\nb\r\nx']
    .concat('1;a="\r\nx', '10000000000000001\r\nx')
    .map((chunk): [number, string] => [400, chunks(`${chunk}\r\n0\r\n\r\n`)]),
  [400, chunks('1\r\nx\n0\r\n\r\n')],
  [400, chunks('0\r\nContent-Length: 1\r\n\r\n')],
  [400, 'HTTP/1.1 20 OK\r\n\r\n'],
  [400, 'HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab'],
]

/** The README lists these. */
const refusedOnlyHere: [status: number, text: string][] = [
  [501, post('Transfer-Encoding: gzip, chunked', '0\r\n\r\n')],
  [400, 'POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n'],
  [400, post('Content-Length: 01', 'x')],
  [400, post('Content-Length:\t1', 'x')],
  [400, post('Transfer_Encoding: chunked')],
  [400, post('Host: b')],
  [400, `\r\n${post('A: b')}`],
  [400, chunks(`${'0'.repeat(14)}\r\n\r\n`)],
  [400, 'GET  / HTTP/1.1\r\nHost: a\r\n\r\n'],
  [400, 'GET /#a HTTP/1.1\r\nHost: a\r\n\r\n'],
  [505, 'GET / HTTP/2.0\r\nHost: a\r\n\r\n'],
  [400, chunks('0\r\nHost: b\r\n\r\n')],
  [400, chunks(`1;${'a'.repeat(4096)}\r\nx\r\n0\r\n\r\n`)],
]

test('ambiguous and malformed messages are refused, at every split', async () => {
  for (const entry of [...refusedByBoth, ...refusedOnlyHere]) {
    const [refusal, text] = entry
    const cuts = everyByte(text).slice(0, 100)
    for (const some of [cuts, ...cuts.map((cut) => [cut])]) {
      assert.deepEqual(readOurs(text, some), { messages: [], refusal }, JSON.stringify(text))
    }
    const { messages } = await readNodes(text)
    assert.equal(messages.length, refusedOnlyHere.includes(entry) ? 1 : 0, JSON.stringify(text))
  }
  assert.equal(readOurs('GET / HTTP/1.1\r\n\r\n').refusal, 400)
})

test('an irregular response is read like its standard form, at every split', () => {
  const start = 'HTTP/1.1 200 OK\r\nA: b c\r\n'
  const sized = `${start}Content-Length: 2\r\n\r\nhi`
  const streamed = `${start}Transfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nSum: 1 2\r\n\r\n`
  const changes: [standard: string, from: string, to: string][] = [
    [sized, '\r\n', '\n'],
    [streamed, '\r\n', '\n'],
    [streamed.replace('Sum: 1 2\r\n', ''), '\r\n', '\n'],
    [sized, 'HTTP', '\r\nHTTP'],
    [sized, 'b c', 'b\r\n\t c'],
    [sized, 'A:', 'A :'],
    [sized, ': 2', ':\t2'],
    [sized, ': 2', ': 2, 2\r\ncontent-length: 2'],
    [sized, ': 2', ': 2\r\nTransfer-Encoding: identity'],
    [streamed, ' chunked', '\r\n chunked'],
    [streamed, '\n2\r', '\n2  \r'],
    [streamed, '\n2\r', '\n0000000000000002 ; a = b\r'],
    [streamed, ': 1 2', ': 1\r\n 2\r\nContent-Length: 2'],
  ]
  for (const [standard, from, to] of changes) {
    const text = standard.replaceAll(from, to)
    const expected = readOurs(standard)
    assert.equal(expected.messages.length, 1)
    for (const cuts of [everyByte(text), ...everyByte(text).map((cut) => [cut])])
      assert.deepEqual(readLeniently(text, cuts), expected, JSON.stringify({ text, cuts }))
  }
})

test('a response whose end is uncertain stays refused, without a wait for more', () => {
  const start = 'HTTP/1.1 200 OK\n'
  for (const [text, refusal] of [
    ['+OK\r\n', 400],
    [`${start}Content-Length: 1\nContent-Length: 2\n\n`, 400],
    [`${start}Content-Length: 1\n 2\n\n`, 400],
    [`${start}Content-Length: 1\nTransfer-Encoding : chunked\n\n`, 400],
    [`${start}A: b\rContent-Length: 1\n\n`, 400],
    [`${start}Transfer-Encoding: chunked\n\n1 2\n`, 400],
    [`${start}A: ${'b'.repeat(200)}`, 431],
  ] as const) {
    assert.deepEqual(readLeniently(text), { messages: [], refusal }, JSON.stringify(text))
  }
})

test('node:http frames whatever the parser accepts of random inputs identically', async () => {
  assert.ok((await fuzz(1000, 1)) > 100)
})

test('a head may have exactly the limit', () => {
  const text = post('A: b')
  for (const cuts of [[], everyByte(text)]) {
    assert.equal(readOurs(text, cuts, text.length).messages.length, 1)
    assert.equal(readOurs(text, cuts, text.length - 1).refusal, 431)
    assert.equal(readOurs(text, cuts, 10).refusal, 414)
  }
})

test('a message that arrives byte by byte is read a bounded number of times', () => {
  const fields = 'A: b\r\n'.repeat(200)
  const text = post(`${fields}Transfer-Encoding: chunked`, `0;${'a'.repeat(999)}\r\n${fields}\r\n`)
  const plain = Buffer.from(text)
  let readCount = 0
  const bytes = new Proxy(plain, {
    get: (_, key) =>
      key === 'toString' ? plain.toString.bind(plain) : (readCount++, plain[+String(key)]),
  })
  const parser = new HeadParser()
  const decoder = new BodyDecoder(parser)
  let end = 0
  while (parser.parseRequest(bytes, 0, ++end) === undefined);
  decoder.start(chunked)
  const sink = { onContent() {}, onTrailers() {} }
  for (let position = end; !decoder.isDone;) position = decoder.decode(bytes, position, ++end, sink)
  assert.equal(end, text.length)
  assert.ok(readCount < 10 * text.length, `${readCount} reads`)
})

test('Connection marks the fields that it names, but never one that frames the message', () => {
  const bytes = Buffer.from(
    post('Connection: A, close, host, content-length\r\na: 1\r\nContent-Length: 1'),
  )
  const head = new HeadParser().parseRequest(bytes, 0, bytes.length)!
  const { host, connection, listed, contentLength } = FieldKind
  assert.deepEqual(
    [0, 1, 2, 3].map((i) => head.kindAt(i)),
    [host, connection, listed, contentLength],
  )
  assert.deepEqual([head.isPersistent, head.bodyLength], [false, 1])
})

test('a no-break space is not white space', () => {
  const bytes = Buffer.from('GET / HTTP/1.0\r\nConnection: \xa0keep-alive\r\n\r\n', 'latin1')
  assert.equal(new HeadParser().parseRequest(bytes, 0, bytes.length)!.isPersistent, false)
})

test('methods, targets and interim responses that node:http refuses are left to the caller', async () => {
  for (const text of [
    'MY-METHOD / HTTP/1.1\r\nHost: a\r\n\r\n',
    'GET a HTTP/1.1\r\nHost: a\r\n\r\n',
    'HTTP/1.1 100 X\r\nConnection: close\r\n\r\nHTTP/1.1 204 X\r\n\r\n',
  ]) {
    assert.equal(readOurs(text).messages.length, 1)
    assert.deepEqual((await readNodes(text)).messages, [])
  }
})
