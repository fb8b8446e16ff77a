/** The requests that go through Envoy and through the sidecar, and the upstream that gets them. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { request, type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import type { RequestListener } from 'node:http'
import { connect } from 'node:http2'
import type { Duplex } from 'node:stream'
import { buffer } from 'node:stream/consumers'

export interface Case {
  readonly name: string
  /** The status that both proxies must return, so that they cannot agree on a failure. */
  readonly status: number
  /** What the first and the second filter do. */
  readonly modes: readonly [string?, string?]
  readonly method?: string
  readonly path?: string
  readonly headers?: Readonly<Record<string, string>>
  /** A list is sent in chunks. */
  readonly body?: string | readonly string[]
  /** The upstream returns them as its own. */
  readonly trailers?: Readonly<Record<string, string>>
}

const large = 'abcdefghij'.repeat(60_000)
const huge = large.repeat(8)
const headers = { 'x-test-a': 'old', 'x-test-b': 'gone', 'x-test-empty': '' }
const trailers = { 'x-sum': '7', 'x-other': 'kept' }

export const cases: readonly Case[] = [
  { name: 'a request passes both filters in order', status: 200, modes: [] },
  {
    name: 'what a filter sees of a GET',
    status: 200,
    modes: ['describe'],
    path: '/a?b=c',
    headers,
  },
  { name: 'what a filter sees of a POST', status: 200, modes: ['', 'describe'], body: 'x' },
  { name: 'headers are changed', status: 200, modes: ['headers'], headers },
  { name: 'all headers are replaced', status: 200, modes: ['all-headers'], headers, body: 'x' },
  { name: 'a new path selects another route', status: 200, modes: ['path'], path: '/old?a=b' },
  { name: 'a new host', status: 200, modes: ['host'] },
  { name: 'a new method', status: 200, modes: ['method'], body: 'x' },
  { name: 'a path keeps its spelling', status: 200, modes: ['query'], path: '/a%2Fb//c;d=%7e' },
  {
    name: 'properties, and one that an earlier filter has set',
    status: 200,
    modes: ['set-property', 'properties'],
    path: '/a%2Fb?c=d',
    headers: { ...headers, 'user-agent': 'test' },
    body: 'xy',
  },
  { name: 'properties of a plain GET', status: 200, modes: ['properties'], path: '/other' },
  { name: 'a histogram', status: 200, modes: ['histogram'] },
  { name: 'a shared queue resumes a request', status: 200, modes: ['queue'] },
  { name: 'trailers pass', status: 200, modes: ['upper'], body: ['a'], trailers },
  { name: 'trailers are changed', status: 200, modes: ['trailers'], body: ['a'], trailers },
  { name: 'trailers are added', status: 200, modes: ['', 'trailers'], body: ['a'] },
  { name: 'the first filter refuses', status: 403, modes: ['deny'] },
  { name: 'the second filter refuses', status: 403, modes: ['headers', 'deny'], body: 'x' },
  { name: 'a refusal passes the body callbacks', status: 403, modes: ['wrap', 'deny'] },
  { name: 'a refusal of HEAD', status: 403, modes: ['deny'], method: 'HEAD' },
  { name: 'a response is replaced', status: 409, modes: ['', 'replace'] },
  { name: 'a new status', status: 202, modes: ['status'] },
  { name: "the upstream's error", status: 404, modes: ['headers'], path: '/status/404' },
  {
    name: 'a response without a body',
    status: 204,
    modes: ['wrap', 'headers'],
    path: '/status/204',
  },
  { name: 'HEAD', status: 200, modes: ['upper', 'headers'], method: 'HEAD' },
  { name: 'both filters change both bodies', status: 200, modes: ['wrap', 'wrap'], body: 'hello' },
  { name: 'large bodies are buffered', status: 200, modes: ['wrap', 'upper'], body: large },
  { name: 'chunks are buffered', status: 200, modes: ['upper', 'wrap'], body: ['a', large, 'b'] },
  { name: 'bodies above the limit are streamed', status: 200, modes: ['upper'], body: huge },
  { name: 'a body is accepted', status: 200, modes: ['inspect'], body: [large, 'fine'] },
  { name: 'a body is refused', status: 422, modes: ['inspect'], body: [large, 'forbidden'] },
  { name: 'a tick resumes headers', status: 200, modes: ['wait', 'wait'] },
  { name: 'a body waits behind paused headers', status: 200, modes: ['wait'], body: huge },
  { name: 'a tick resumes bodies', status: 200, modes: ['wait-body', 'wrap'], body: large },
  { name: 'shared data and a metric', status: 200, modes: ['count'] },
  { name: 'shared data and a metric again', status: 200, modes: ['count'] },
  {
    name: 'a call admits',
    status: 200,
    modes: ['ask'],
    headers: { authorization: 'ann' },
    body: 'x',
  },
  { name: 'a call refuses', status: 401, modes: ['ask'], headers: { authorization: 'nobody' } },
  { name: 'a call fails', status: 401, modes: ['ask'], headers: { authorization: 'close' } },
  { name: 'a call to an unknown upstream', status: 500, modes: ['ask-unknown'] },
]

/** Each proxy frames messages itself, and adds these headers of its own. */
const proxyHeader =
  /^(?:connection|keep-alive|content-length|transfer-encoding|date|server|x-forwarded-|x-request-id|x-envoy-)/

function describe(fields: IncomingHttpHeaders, body: Buffer, ending: object = {}) {
  const digest = createHash('sha256').update(body).digest('hex')
  return {
    headers: Object.fromEntries(Object.entries(fields).filter(([name]) => !proxyHeader.test(name))),
    trailers: Object.fromEntries(Object.entries(ending)),
    body: body.length < 1000 ? body.toString() : `${body.length} bytes, ${digest}`,
  }
}

/** Records each complete request, and returns its body in the same framing. */
export function serveUpstream(name: string, received: unknown[]): RequestListener {
  return (incoming, response) => {
    const { method, url = '', headers: fields } = incoming
    const answer = (body: Buffer): unknown => {
      received.push({ name, method, url, ...describe(fields, body, incoming.trailers) })
      if (name === 'auth') {
        if (body.toString() === 'close') return response.destroy()
        return response.writeHead(body.toString() === 'ann' ? 200 : 403).end(`user ${String(body)}`)
      }
      response.statusCode = Number(/^\/status\/(\d+)/.exec(url)?.[1] ?? 200)
      response.setHeader('x-internal', 'secret')
      response.setHeader('set-cookie', ['a=1', 'b=2'])
      if ('x-sum' in incoming.trailers) response.addTrailers(incoming.trailers as never)
      if (body.length % 2 === 1) response.write('in chunks: ')
      return response.end(body.length > 0 ? body : 'no body')
    }
    // A proxy may begin to forward a request whose body a filter then refuses.
    buffer(incoming).then(answer, () => {})
  }
}

export function send(
  port: number,
  { modes, method, path, headers: own, body, trailers: ending }: Omit<Case, 'name' | 'status'>,
) {
  const [first = '', second = ''] = modes
  const fields = { host: 'shop.example', 'x-first': first, 'x-second': second, ...own }
  const options = { port, host: '127.0.0.1', path, headers: fields, agent: false }
  return new Promise<{ status: number } & ReturnType<typeof describe>>((resolve, reject) => {
    const outgoing = request(
      { ...options, method: method ?? (body ? 'POST' : 'GET') },
      (response) => {
        const { statusCode, headers: answered } = response
        buffer(response).then(
          (all) => resolve({ status: statusCode!, ...describe(answered, all, response.trailers) }),
          reject,
        )
      },
    ).on('error', reject)
    if (typeof body === 'object') for (const chunk of body) outgoing.write(chunk)
    if (ending !== undefined) outgoing.addTrailers(ending)
    outgoing.end(typeof body === 'string' ? body : undefined)
  })
}

/** Like {@link send}, in HTTP/2. */
export async function sendInHttp2(port: number, one: Case): ReturnType<typeof send> {
  const { modes, method, path = '/', body, trailers: ending } = one
  const [first = '', second = ''] = modes
  const session = connect(`http://127.0.0.1:${port}`)
  try {
    const head = {
      ':method': method ?? (body ? 'POST' : 'GET'),
      ':path': path,
      ':authority': 'shop.example',
      'x-first': first,
      'x-second': second,
      ...one.headers,
      ...(typeof body === 'string' && { 'content-length': body.length }),
    }
    const stream = session.request(head, { waitForTrailers: ending !== undefined })
    let answeredTrailers = {}
    stream.on('wantTrailers', () => stream.sendTrailers(ending!))
    stream.on('trailers', (all) => (answeredTrailers = all))
    if (body !== undefined) stream.end([body].flat().join(''))
    const [answered] = (await once(stream, 'response')) as [IncomingHttpHeaders]
    const all = await buffer(stream)
    return { status: Number(answered[':status']), ...describe(answered, all, answeredTrailers) }
  } finally {
    session.destroy()
  }
}

/** Accepts a WebSocket's handshake, and then returns the bytes that it gets. */
export function serveUpgrade(received: unknown[]) {
  return ({ url, headers: fields }: IncomingMessage, socket: Duplex): void => {
    received.push({ url, ...describe(fields, Buffer.alloc(0)) })
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\n')
    socket.write('Upgrade: websocket\r\nX-Internal: secret\r\n\r\n')
    socket.on('error', () => {}).pipe(socket)
  }
}

/** Opens a WebSocket through a filter that changes headers, and sends one message. */
export async function sendUpgrade(port: number): ReturnType<typeof send> {
  const upgrade = { connection: 'upgrade', upgrade: 'websocket' }
  const fields = { host: 'shop.example', 'x-first': 'headers', ...upgrade, ...headers }
  const outgoing = request({ port, host: '127.0.0.1', headers: fields, agent: false }).end()
  const [response, socket] = (await once(outgoing, 'upgrade')) as [IncomingMessage, Duplex]
  socket.write('ping')
  const [echo] = (await once(socket, 'data')) as [Buffer]
  socket.destroy()
  // Envoy's filters see the messages as a body, so they are not told that the head is the end.
  response.headers['x-status'] = String(response.headers['x-status']).slice(0, 3)
  return { status: response.statusCode!, ...describe(response.headers, echo) }
}
