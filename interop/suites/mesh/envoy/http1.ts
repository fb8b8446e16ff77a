/** Where Envoy and the sidecar differ in HTTP/1.1. */
import type {
  Call,
  Finale,
  Http1Scenario,
} from '../../../../packages/sidecars/mesh/test/differential/http1-scenarios.ts'
import type { KnownDifference } from './known.ts'

interface Seen {
  readonly status?: string
  readonly fields: readonly string[]
  readonly trailers: readonly string[]
}

interface Observation {
  /** How the connections have ended. */
  readonly server?: string | undefined
  readonly client?: string | undefined
  readonly tunnel?: Record<string, string | { readonly received: string }> | undefined
  readonly requests: readonly Seen[]
  readonly interims: readonly Seen[]
  readonly responses: readonly Seen[]
}

/** Envoy keeps each of these in one slot. */
const joinedNames = /^(?:accept|authorization|etag|via):/i

export const http1Differences: readonly KnownDifference<Http1Scenario, Observation>[] = [
  { subject: '`Date`', hide: hideLines(/^date:/i) },
  {
    subject: 'Forwarding headers',
    avoid: changeHeads((lines) => lines.filter((line) => !/^x-forwarded-/i.test(line))),
    hide: hideLines(/^x-envoy-/i),
  },
  {
    subject: '`Host`',
    hide: changeLines((lines) =>
      lines.toSorted((a, b) => Number(/^host:/i.test(b)) - Number(/^host:/i.test(a))),
    ),
  },
  {
    subject: 'Repeated headers',
    avoid: changeHeads((lines) => {
      const nameOf = (line: string) => joinedNames.exec(line)?.[0].toLowerCase()
      const isFirst = (line: string, at: number) =>
        lines.findIndex((one) => nameOf(one) === nameOf(line)) === at
      return lines.filter((line, at) => nameOf(line) === undefined || isFirst(line, at))
    }),
    hide: changeLines((lines) =>
      lines.map((line) => line.replace(/^[^:]*/, (name) => name.toLowerCase())),
    ),
  },
  { subject: '`Content-Length: 0`', hide: hideLines(/^content-length: 0$/i) },
  {
    subject: '`OPTIONS *`',
    avoid: changeHeads((lines) => lines.map((line) => line.replace(/^OPTIONS \*/, 'OPTIONS /'))),
  },
  {
    subject: 'Unusual targets',
    avoid: changeHeads((lines) =>
      lines.map((line) =>
        / HTTP\/1\.\d\r\n$/.test(line)
          ? line.replace(/[\\\x80-\xff]/g, 'x').replace(/ http:\/\/(?:a_b|shop:)/, ' ')
          : line,
      ),
    ),
  },
  {
    subject: 'Irregular responses',
    avoid: changeHeads((lines) =>
      lines.map((line) =>
        line
          .replace(/^Spaced :/, 'Spaced:')
          .replace('\n\t', '\n')
          .replace(/^(HTTP\S+ 200) ?(?=\r?\n)/, '$1 OK'),
      ),
    ),
  },
  {
    subject: 'Bare line feeds in chunks',
    avoid: changeCalls((call) => {
      const { head, body } = call.response
      if (!/^transfer-encoding/im.test(head) || !/[^\r]\n$/.test(body)) return call
      return { ...call, response: { ...call.response, body: '2\r\nok\r\n0\r\n\r\n' } }
    }),
  },
  {
    subject: 'A reset ends a response without a length',
    avoid: (scenario) => {
      const { calls, finale } = scenario
      const hasLength = /^(?:content-length|transfer-encoding)/im.test(calls.at(-1)!.response.head)
      if (hasLength || finale.kind !== 'cut' || finale.side !== 'server') return scenario
      return { ...scenario, finale: { ...finale, how: 'end' } }
    },
  },
  {
    subject: 'Persistent HTTP/1.0',
    avoid: changeCalls((call) => {
      const { request, response } = call
      if (/^content-length: [1-9]/im.test(response.head)) return call
      const host = /^host:/im.test(request.head) ? '' : 'Host: shop\r\n'
      const head = request.head.replace(' HTTP/1.0\r\n', ` HTTP/1.1\r\n${host}`)
      return { ...call, request: { ...request, head } }
    }),
  },
  {
    subject: 'Headers of the connection',
    avoid: changeHeads((lines) => lines.filter((line) => !line.includes('X-Hop'))),
  },
  { subject: 'The client aborts', hide: (seen) => ({ ...seen, server: seen.server && 'closed' }) },
  {
    subject: 'The upstream aborts',
    hide: (seen, { finale }) => {
      if (finale.kind !== 'cut' || finale.side !== 'server') return seen
      const responses = seen.responses.filter(({ status }) => status !== '503 Service Unavailable')
      return { ...seen, responses, client: seen.client && 'closed' }
    },
  },
  {
    subject: 'Bytes before a tunnel opens',
    avoid: changeCalls((call) => {
      if (!call.response.head.startsWith('HTTP/1.1 101')) return call
      const head = call.request.head.replace(/^content-length:.*\r\n/im, '')
      return { ...call, timing: 'usual', request: { ...call.request, head, body: '' } }
    }),
  },
  {
    subject: 'The end of a tunnel',
    avoid: changeFinale((finale) => {
      if (finale.kind !== 'tunnel') return finale
      const sends = finale.script.filter((step) => step.action === 'send')
      return { ...finale, script: [...sends, { action: 'reset', side: 'client', text: '' }] }
    }),
    hide: (seen) => ({
      ...seen,
      tunnel: seen.tunnel && {
        ...seen.tunnel,
        server: (seen.tunnel['server'] as { received: string }).received,
      },
    }),
  },
  {
    subject: 'Sign-ins of a connection',
    hide: (seen) => ({
      ...seen,
      requests: seen.requests.map((one) => ({ ...one, user: undefined })),
    }),
  },
  {
    subject: 'Interim responses',
    avoid: changeCalls((call) => ({
      ...call,
      interim: call.interim.slice(call.interim.lastIndexOf('HTTP/')),
    })),
  },
  {
    subject: 'Early responses',
    avoid: changeCalls((call) =>
      call.timing === 'continued' ? call : { ...call, timing: 'usual' },
    ),
  },
  {
    subject: 'A client closes its sending side',
    avoid: changeFinale((finale) => {
      if (finale.kind === 'halfClose') return { kind: 'none' }
      return finale.kind === 'cut' && finale.side === 'client'
        ? { ...finale, how: 'reset' }
        : finale
    }),
  },
]

function changeFinale(change: (finale: Finale) => Finale) {
  return (scenario: Http1Scenario): Http1Scenario => ({
    ...scenario,
    finale: change(scenario.finale),
  })
}

/** A cut keeps its distance from the end of the head. */
function changeCalls(change: (call: Call) => Call) {
  return (scenario: Http1Scenario): Http1Scenario => {
    const { finale } = scenario
    const calls = scenario.calls.map(change)
    if (finale.kind !== 'cut') return { ...scenario, calls }
    const [before, after] = [scenario.calls, calls].map((all) => all.at(-1)![finale.message])
    const moved = finale.offset + after!.head.length - before!.head.length
    const offset = Math.max(Math.min(moved, after!.head.length + after!.body.length - 1), 0)
    return { ...scenario, calls, finale: { ...finale, offset } }
  }
}

/** `change` gets the lines with their ends, including the first. */
function changeHeads(change: (lines: string[]) => string[]) {
  const changeHead = (head: string): string => change(head.split(/(?<=\n)(?![ \t])/)).join('')
  return changeCalls((call) => ({
    ...call,
    request: { ...call.request, head: changeHead(call.request.head) },
    response: { ...call.response, head: changeHead(call.response.head) },
  }))
}

function changeLines(change: (lines: readonly string[]) => string[]) {
  const changeAll = (messages: readonly Seen[]): Seen[] =>
    messages.map((one) => ({ ...one, fields: change(one.fields), trailers: change(one.trailers) }))
  return (seen: Observation): Observation => ({
    ...seen,
    requests: changeAll(seen.requests),
    interims: changeAll(seen.interims),
    responses: changeAll(seen.responses),
  })
}

function hideLines(pattern: RegExp) {
  return changeLines((lines) => lines.filter((line) => !pattern.test(line)))
}
