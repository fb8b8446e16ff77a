/** Reads the same bytes with this package and with node:http. Texts are Latin-1. */
import { createServer, request, type IncomingMessage } from 'node:http'
import { Duplex } from 'node:stream'
import { BodyDecoder, HeadParser, isBadMessage, untilClose, type Head } from '../../src/internal.ts'
import { ResponseParser } from '../../src/response-parser.ts'

export interface Message {
  line: string
  headers: string[]
  body: string
  trailers: string[]
}

export interface Reading {
  /** The complete messages, without interim responses. */
  readonly messages: Message[]
  /** Our status, or the code of node:http. */
  refusal?: number | string
}

const isResponse = (text: string): boolean => text.startsWith('HTTP/')
const fieldsOf = (head: Head): string[] =>
  Array.from({ length: head.fieldCount }, (_, i) => `${head.nameAt(i)}:${head.valueAt(i)}`)

/** Stops after a response, or after the last request of a connection. `cuts` end the reads. */
export function readOurs(text: string, cuts: readonly number[] = [], maxBytes?: number): Reading {
  return read(new HeadParser(maxBytes), text, cuts)
}

export function readLeniently(text: string, cuts: readonly number[] = []): Reading {
  return read(new ResponseParser(200), text, cuts)
}

function read(parser: HeadParser, text: string, cuts: readonly number[]): Reading {
  const isLenient = parser instanceof ResponseParser
  const decoder = new BodyDecoder(parser, isLenient)
  const messages: Message[] = []
  let head: Head | undefined
  let message!: Message
  let position = 1
  const sink = {
    onContent: (bytes: Buffer, from: number, to: number) =>
      void (message.body += bytes.toString('latin1', from, to)),
    onTrailers: (trailers: Head) => void (message.trailers = fieldsOf(trailers)),
  }
  // The bytes around the range must never be read, so they would complete a head.
  const bytes = Buffer.alloc(text.length + 5)
  const readHead = (end: number): Head | undefined => {
    const next =
      isLenient || isResponse(text)
        ? parser.parseResponse(bytes, position, end, 'GET')
        : parser.parseRequest(bytes, position, end)
    if (next === undefined) return undefined
    position = next.repairedEnd ?? next.end
    const line = `${next.status || `${next.method} ${next.detach().target}`} 1.${next.minorVersion}`
    message = { line, headers: fieldsOf(next), body: '', trailers: [] }
    decoder.start(next.bodyLength)
    return next
  }
  try {
    for (const cut of [...cuts, text.length]) {
      bytes.write(`\n${text.slice(0, cut)}\r\n\r\n`, 'latin1')
      for (const end = cut + 1; ; head = undefined) {
        head ??= readHead(end)
        if (head === undefined) break
        position = decoder.decode(bytes, position, end, sink)
        if (!decoder.isDone) break
        if (head.status > 0 && head.status < 200 && head.status !== 101) continue
        messages.push(message)
        if (head.status > 0 || !head.isPersistent) return { messages }
      }
    }
  } catch (error) {
    if (!isBadMessage(error)) throw error
    return { messages, refusal: error.httpStatus }
  }
  return { messages: head?.bodyLength === untilClose ? [message] : messages }
}

let onMessage: (message: IncomingMessage) => void
let onError: (error: NodeJS.ErrnoException) => void
const server = createServer((message) => onMessage(message))
  .on('checkExpectation', (message) => onMessage(message))
  .on('clientError', (error) => onError(error))

export async function readNodes(text: string): Promise<Reading> {
  const incoming: IncomingMessage[] = []
  let refusal: string | undefined
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() })
  onMessage = (message) => void incoming.push(message.on('error', () => {}))
  onError = (error) => void (refusal ??= error.code)
  if (isResponse(text)) {
    request({ createConnection: () => socket }, onMessage)
      .on('error', onError)
      .end()
  } else server.emit('connection', socket)
  socket.push(Buffer.from(text, 'latin1'))
  if (isResponse(text)) socket.push(null)
  await new Promise(setImmediate)
  const messages = incoming.filter(({ complete }) => complete).map(describe)
  const reading = { messages, ...(refusal && { refusal }) }
  onError = () => {}
  socket.destroy()
  return reading
}

function describe(message: IncomingMessage): Message {
  const pair = (raw: string[]): string[] =>
    raw.flatMap((name, i) => (i % 2 === 0 ? `${name.toLowerCase()}:${raw[i + 1]}` : []))
  let body = ''
  for (let chunk; (chunk = message.read() as Buffer | null);) body += chunk.toString('latin1')
  return {
    line: `${message.statusCode ?? `${message.method} ${message.url}`} ${message.httpVersion}`,
    headers: pair(message.rawHeaders),
    body,
    trailers: pair(message.rawTrailers),
  }
}
