/** Removes from a message what docs/sidecar/http.md lists under "What the sidecar changes". */
import { summarizeBytes } from './compare.ts'
import { valueOf, type Field, type Message } from './http1-reader.ts'

const connectionHeaders = 'connection keep-alive proxy-connection te transfer-encoding upgrade'

/** @param sent the same request as the client has sent it. */
export function describeRequest(message: Message, sent: Message, proxyCount: number) {
  const [method, target] = message.line.split(' ')
  const added = ['host', 'x-forwarded-proto'].filter((name) => valueOf(sent, name) === undefined)
  const addresses = valueOf(message, 'x-forwarded-for')?.split(', ') ?? []
  const upgrade = valueOf(message, 'upgrade')
  return {
    method,
    target: target!.replace(/^http:\/\/[^/]*/, ''),
    forwardedFor: addresses.slice(0, addresses.length - proxyCount),
    acceptsTrailers: valueOf(message, 'te')?.includes('trailers') === true,
    upgrade: upgrade === 'h2c' ? undefined : upgrade,
    ...describeRest(message, ['x-forwarded-for', ...added]),
  }
}

export function describeResponse(message: Message) {
  const upgrade = valueOf(message, 'upgrade')
  return { status: message.line.slice(9), upgrade, ...describeRest(message, ['proxy-support']) }
}

function describeRest(message: Message, ignored: readonly string[]) {
  const listed = valueOf(message, 'connection')?.toLowerCase().split(/ *, */) ?? []
  const removed = new Set([...connectionHeaders.split(' '), ...listed, ...ignored])
  return {
    fields: message.fields.filter(([name]) => !removed.has(name.toLowerCase())).map(formatField),
    content: summarizeBytes(Buffer.from(message.content, 'latin1')),
    trailers: message.trailers.map(formatField),
    isComplete: message.isComplete,
  }
}

function formatField([name, value]: Field): string {
  return `${name}: ${value}`
}
