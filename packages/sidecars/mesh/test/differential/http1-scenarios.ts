/** Generates what happens on one HTTP/1.1 connection. All requests are legal and unambiguous. */
import type { Dice } from './dice.ts'
import { hasBody } from './http1-reader.ts'
import { generateStream, generateText, type StreamScript } from './tcp.ts'

export interface Wire {
  readonly head: string
  readonly body: string
  /** Where the sender pauses. */
  readonly pauses: readonly number[]
}

export interface Call {
  readonly method: string
  readonly request: Wire
  readonly interim: string
  readonly response: Wire
  /**
   * `continued`: the body waits for 100 Continue. `duplex` and `early`: its second half waits for the
   * head of the response, or for all of it. `refused`: it is never sent.
   */
  readonly timing: 'usual' | 'continued' | 'duplex' | 'early' | 'refused'
  /** Whether the server closes after this response. */
  readonly closes: boolean
}

/** How the last call deviates. */
export type Finale =
  | { readonly kind: 'none' }
  /** The server answers only after it has seen the client's half-close. */
  | { readonly kind: 'halfClose' }
  | { readonly kind: 'tunnel'; readonly script: StreamScript }
  /** One side stops after `offset` bytes of a message. */
  | {
      readonly kind: 'cut'
      readonly side: 'client' | 'server'
      readonly message: 'request' | 'response'
      readonly offset: number
      readonly how: 'end' | 'reset'
    }

export interface Http1Scenario {
  readonly calls: readonly Call[]
  /** How many of the first requests are sent without waiting for a response. */
  readonly pipelinedCount: number
  readonly finale: Finale
}

const methods = 'GET GET POST POST PUT DELETE HEAD OPTIONS PATCH PROPFIND M-SEARCH'.split(' ')
const segments = [
  ...'orders 42 a%2Fb %2f %7Eada %61 %e8%AE%a2 a%20b a+b a;v=1 .well-known a..b ... %252e'.split(
    ' ',
  ),
  ..."@me a:b a,b=c !$&'()* [1] {a}|^ a\\b %ff caf\xc3\xa9 voil\xc3\xa0".split(' '),
  '',
]
const queries = ['', '', '?', '?a=1&a=2', '?to=/../b?c', '?%zz%00', '?q=\xe8\xae\xa2', '?http://a/']
const hosts = ['shop', 'Shop.Example.:8080', '[::1]:80', '10.0.0.1', 'a_b', 'shop:']
const names = "Accept accept X-Id x-id X_ID ETag Cookie Set-Cookie !#$%&'*+.^`|~ 1 Via".split(' ')
const values = ['a', 'a, b', '', '"a\\"b"', 'a\tb  c', 'caf\xe9', '\xe8\xae\xa2\xa0', 'a=b; c', ':']
const hopByHop = [
  ['Keep-Alive: timeout=9999'],
  ['Connection: X-Hop', 'X-Hop: 1'],
  ['Connection: ,'],
]
const requestExtras = [
  ...hopByHop,
  ['TE: trailers'],
  ['Connection: TE', 'TE: deflate, trailers'],
  ['Proxy-Connection: keep-alive'],
  ['X-Forwarded-For: 10.1.1.1', 'x-forwarded-for: 10.2.2.2'],
  ['X-Forwarded-Proto: wss'],
  ['Authorization: Bearer ntlm'],
  ['Authorization: NTLM TlRMTVNTUAAD'],
  ['authorization: negotiate YIIB'],
  ['Connection: Upgrade, HTTP2-Settings', 'Upgrade: h2c', 'HTTP2-Settings: AAMAAABk'],
]
const statuses = ['200 OK', '200 OK', '200 ', '200', '201 Cr\xe9\xe9', '204 No Content', '206 A\tb']
const refusals = ['304 Not Modified', '302 Found', '404 Not Found', '500 X', '503 Busy', '999 Odd']
const challenges = [
  ['401 Unauthorized', 'WWW-Authenticate: Basic realm="a"', 'WWW-Authenticate: Negotiate'],
  ['407 Proxy Authentication Required', 'Proxy-Authenticate: NTLM TlRMTVNTUAAC'],
]
const interims = ['102 Processing\r\n', '103 Early Hints\r\nLink: </a>\r\nlink: </b>\r\n']

export function generateHttp1(dice: Dice): Http1Scenario {
  const calls = dice.repeat(0, 3, () => generateCall(dice, 'persistent'))
  const kind = dice.pick(['none', 'none', 'halfClose', 'tunnel', 'cut', 'cut', 'cut'])
  const last =
    kind === 'tunnel'
      ? generateTunnel(dice)
      : generateCall(dice, kind === 'none' ? 'last' : 'plain')
  const all = [...calls, last]
  const plain = kind === 'cut' ? calls : all
  const firstUnusual = plain.findIndex(({ timing }) => timing !== 'usual')
  const pipelinedCount = dice.chance(0.6) ? 0 : firstUnusual < 0 ? plain.length : firstUnusual
  const finale: Finale =
    kind === 'cut'
      ? generateCut(dice, last)
      : kind === 'tunnel'
        ? { kind, script: generateStream(dice) }
        : { kind }
  return { calls: all, pipelinedCount, finale }
}

function generateCut(dice: Dice, call: Call): Finale {
  const side = dice.pick(['client', 'server'])
  const message = dice.pick(['request', 'response', 'response'])
  const { head, body } = call[message]
  const lastOffset = head.length + body.length - 1
  const near = dice.pick([0, head.length, head.length, lastOffset, dice.between(0, lastOffset)])
  const offset = Math.max(0, Math.min(near + dice.pick([0, dice.between(-9, 9)]), lastOffset))
  return { kind: 'cut', side, message, offset, how: dice.pick(['end', 'reset']) }
}

/** Only a `plain` call has the usual timing for certain, and only a `persistent` one a successor. */
function generateCall(dice: Dice, role: 'persistent' | 'plain' | 'last'): Call {
  const mayClose = role !== 'persistent'
  const method = dice.pick(methods)
  const isOld = dice.chance(0.15)
  const body = generateBody(dice, dice.pick(isOld ? ['none', 'length'] : framings), false)
  const timings = ['continued', 'duplex', 'early', mayClose ? 'refused' : 'early'] as const
  const isUnusual = role !== 'plain' && !isOld && body.text.length > 1 && dice.chance(0.5)
  const timing = isUnusual ? dice.pick(timings) : 'usual'
  const lines = [...body.lines]
  const expects = timing === 'continued' || (timing === 'refused' && dice.chance(0.5))
  if (expects) lines.push('Expect: 100-continue')
  if (mayClose && dice.chance(0.2)) lines.push('Connection: close')
  else if (isOld || dice.chance(0.2)) lines.push('Connection: Keep-Alive')
  const head = generateRequestHead(dice, method, isOld, lines)
  const interim = dice.repeat(0, !isOld && dice.chance(0.2) ? 2 : 0, () => dice.pick(interims))
  if (timing === 'continued') interim.push('100 Continue\r\n')
  return {
    method,
    request: { head, body: body.text, pauses: generatePauses(dice, head) },
    interim: interim.map((one) => `HTTP/1.1 ${one}\r\n`).join(''),
    timing,
    ...generateResponse(dice, { method, isOld, timing, mayClose }),
  }
}

function generateRequestHead(dice: Dice, method: string, isOld: boolean, lines: string[]): string {
  const host = dice.pick(hosts)
  let target = `/${dice.repeat(0, 3, () => dice.pick(segments)).join('/')}${dice.pick(queries)}`
  const isAbsolute = dice.chance(0.1)
  if (isAbsolute) target = `http://${host}${target}`
  else if (method === 'OPTIONS' && dice.chance(0.5)) target = '*'
  else if (dice.chance(0.1))
    lines.push(`Proxy-Authorization: ${dice.pick(['Basic YQ==', 'NTLM a'])}`)
  if (!isOld || isAbsolute || dice.chance(0.5))
    lines.push(`${dice.pick(['Host', 'host'])}: ${host}`)
  const extras = dice.shuffle(requestExtras).slice(0, dice.between(0, 2)).flat()
  const fields = dice.shuffle([...lines, ...extras, ...generateFields(dice, 5)])
  const start = `${dice.chance(0.05) ? '\r\n' : ''}${method} ${target} HTTP/1.${isOld ? 0 : 1}`
  return [start, ...fields, '', ''].join('\r\n')
}

function generateResponse(
  dice: Dice,
  call: Pick<Call, 'method' | 'timing'> & { isOld: boolean; mayClose: boolean },
): Pick<Call, 'response' | 'closes'> {
  const { method, timing, isOld, mayClose } = call
  const [status, ...lines] = generateStatus(dice, timing)
  // After a refusal that closes, the rest of the body is not forwarded.
  const mayEnd = mayClose && (timing === 'usual' || lines.length === 0)
  const mayStream = mayEnd && timing !== 'early'
  const framing = dice.pick([
    'length',
    isOld ? 'length' : 'chunks',
    mayStream ? 'none' : 'length',
  ] as const)
  const isIrregular = dice.chance(0.2)
  const isEmpty = !hasBody(Number.parseInt(status!), method)
  const body = status!.startsWith('204')
    ? { lines: dice.pick([[], ['Content-Length: 0']]), text: '' }
    : generateBody(dice, framing, isIrregular)
  const announcesClose = mayEnd && dice.chance(0.2)
  if (announcesClose) lines.push('Connection: close')
  if (dice.chance(0.2)) lines.push(...dice.pick(hopByHop))
  if (isIrregular) lines.push(dice.pick(['Folded: a\r\n\t b\r\n c', 'Spaced : a', 'Plain: a']))
  const fields = dice.shuffle([...lines, ...body.lines, ...generateFields(dice, 5)])
  const version = framing !== 'chunks' && announcesClose && dice.chance(0.5) ? '1.0' : '1.1'
  const lineEnd = isIrregular && dice.chance(0.5) ? '\n' : '\r\n'
  const head = [`HTTP/${version} ${status}`, ...fields, '', ''].join(lineEnd)
  const text = isEmpty ? '' : framing === 'none' ? generateText(dice) : body.text
  return {
    response: { head, body: text, pauses: generatePauses(dice, head) },
    closes: announcesClose || (framing === 'none' && !isEmpty),
  }
}

/** Returns the status, and the headers that go with it. */
function generateStatus(dice: Dice, timing: Call['timing']): string[] {
  if (timing === 'refused') return [dice.pick(refusals)]
  if (dice.chance(0.1)) return dice.pick(challenges)
  const mustAccept = timing === 'early' || timing === 'duplex'
  return [dice.pick(mustAccept || dice.chance(0.6) ? statuses : refusals)]
}

function generateTunnel(dice: Dice): Call {
  const protocol = dice.pick(['websocket', 'WebSocket', 'SPDY/3.1', 'tcp', undefined])
  const method = protocol === undefined ? 'CONNECT' : dice.pick(['GET', 'POST'])
  const body = generateBody(dice, method === 'POST' ? 'length' : 'none', false)
  const upgrade = protocol === undefined ? [] : ['Connection: Upgrade', `Upgrade: ${protocol}`]
  const join = (start: string, lines: string[]): string =>
    [start, ...dice.shuffle([...lines, ...upgrade, ...generateFields(dice, 2)]), '', ''].join(
      '\r\n',
    )
  const target = protocol === undefined ? 'bank:443' : '/attach'
  const head = join(`${method} ${target} HTTP/1.1`, ['Host: bank:443', ...body.lines])
  const answer = join(`HTTP/1.1 ${protocol === undefined ? '200 Connected' : '101 Switching'}`, [])
  return {
    method,
    request: { head, body: body.text, pauses: generatePauses(dice, head) },
    interim: '',
    response: { head: answer, body: '', pauses: generatePauses(dice, answer) },
    timing: body.text.length > 1 && dice.chance(0.5) ? 'early' : 'usual',
    closes: false,
  }
}

const framings = ['none', 'length', 'chunks'] as const

function generateBody(dice: Dice, framing: (typeof framings)[number], isIrregular: boolean) {
  if (framing === 'none') return { lines: [], text: '' }
  if (framing === 'length') {
    const text = dice.chance(0.1) ? '' : generateText(dice)
    return { lines: [`${dice.pick(['Content-Length', 'content-length'])}: ${text.length}`], text }
  }
  const lineEnd = isIrregular && dice.chance(0.5) ? '\n' : '\r\n'
  const sizeLine = (size: number): string => {
    const digits = dice.pick([size.toString(16), `00${size.toString(16).toUpperCase()}`])
    const padding = isIrregular ? dice.pick([' ', '  \t', '']) : ''
    return digits + padding + dice.pick(['', '', ';a', ';a=b;c="d\\"; e"']) + lineEnd
  }
  const chunks = dice.repeat(0, 3, () => generateText(dice))
  const trailers = dice.chance(0.5) ? generateFields(dice, 3) : []
  const content = chunks.map((one) => sizeLine(one.length) + one + lineEnd).join('')
  return {
    lines: [dice.pick(['Transfer-Encoding: chunked', 'transfer-encoding:Chunked'])],
    text: content + sizeLine(0) + [...trailers, ''].join(lineEnd) + lineEnd,
  }
}

function generateFields(dice: Dice, maxCount: number): string[] {
  return dice.repeat(0, maxCount, () => {
    const value = dice.chance(0.02) ? 'long'.repeat(2000) : dice.pick(values)
    return `${dice.pick(names)}:${dice.pick([' ', ' ', '', '\t '])}${value}${dice.pick(['', ' '])}`
  })
}

function generatePauses(dice: Dice, head: string): number[] {
  return dice.repeat(0, 3, () => dice.between(1, head.length + 40))
}
