/** Reads HTTP/1.1 messages as a tolerant peer does. It shares no code with the sidecar's parser. */

export type Field = readonly [name: string, value: string]

/** It grows while its bytes arrive. */
export interface Message {
  readonly line: string
  readonly fields: readonly Field[]
  content: string
  trailers: readonly Field[]
  isComplete: boolean
}

export interface Input {
  text: string
  readonly ending: string | undefined
}

/** Yields whenever it needs more input. */
export type Reading<Result = void> = Generator<void, Result>

export function valueOf({ fields }: Message, name: string): string | undefined {
  const values = fields.filter(([one]) => one.toLowerCase() === name).map(([, value]) => value)
  return values.length === 0 ? undefined : values.join(', ')
}

export function statusOf({ line }: Message): number {
  return Number(line.slice(9, 12))
}

export function* readHead(input: Input): Reading<Message> {
  let line = ''
  while (line === '') line = yield* readLine(input)
  return { line, fields: yield* readFields(input), content: '', trailers: [], isComplete: false }
}

/** @param method of the request, if the message is a response. */
export function* readBody(input: Input, message: Message, method?: string): Reading {
  const length = valueOf(message, 'content-length')
  if (method === undefined || hasBody(statusOf(message), method)) {
    if (valueOf(message, 'transfer-encoding') !== undefined) yield* readChunks(input, message)
    else if (length !== undefined) yield* readContent(input, message, Number(length))
    else if (method !== undefined) yield* readContent(input, message, Infinity)
  }
  message.isComplete = true
}

export function hasBody(status: number, method: string): boolean {
  if (method === 'HEAD' || (method === 'CONNECT' && status < 300)) return false
  return status >= 200 && status !== 204 && status !== 304
}

/** Returns what the beginning of a message holds, or undefined if its head is incomplete. */
export function readBeginning(text: string, method?: string): Message | undefined {
  const input = { text, ending: undefined }
  const { value: message } = readHead(input).next()
  if (message !== undefined) readBody(input, message, method).next()
  return message ?? undefined
}

function* readChunks(input: Input, message: Message): Reading {
  for (let size; (size = Number.parseInt(yield* readLine(input), 16)) > 0;) {
    yield* readContent(input, message, size)
    yield* readLine(input)
  }
  message.trailers = yield* readFields(input)
}

function* readContent(input: Input, message: Message, length: number): Reading {
  for (let remaining = length; ; yield) {
    const part = input.text.slice(0, remaining)
    input.text = input.text.slice(part.length)
    message.content += part
    remaining -= part.length
    if (remaining === 0 || (length === Infinity && input.ending === 'end')) return
  }
}

function* readFields(input: Input): Reading<Field[]> {
  const lines: string[] = []
  for (let line; (line = yield* readLine(input)) !== '';)
    lines.push(/^[ \t]/.test(line) ? lines.pop() + line.replace(/^[ \t]+/, ' ') : line)
  return lines.map((line) => {
    const [, name, value] = /^(.*?)[ \t]*:[ \t]*(.*?)[ \t]*$/s.exec(line)!
    return [name!, value!]
  })
}

function* readLine(input: Input): Reading<string> {
  while (!input.text.includes('\n')) yield
  const line = input.text.slice(0, input.text.indexOf('\n'))
  input.text = input.text.slice(line.length + 1)
  return line.replace(/\r$/, '')
}
