/** Where Envoy and the sidecar differ in HTTP/2. */
import { ownScheme } from '../../../../packages/sidecars/mesh/test/differential/http2/heads.ts'
import type { Field } from '../../../../packages/sidecars/mesh/test/differential/http2/hpack.ts'
import type {
  Action,
  Scenario,
  Script,
  Side,
  Step,
} from '../../../../packages/sidecars/mesh/test/differential/http2/scenarios.ts'
import type {
  Observation,
  View,
} from '../../../../packages/sidecars/mesh/test/differential/http2/suite.ts'
import type { KnownDifference } from './known.ts'

type Difference = KnownDifference<Scenario, readonly Observation[]>

/** Envoy keeps each of these in one slot. */
const joinedNames = new Set([
  'authorization',
  'proxy-authorization',
  'user-agent',
  'date',
  'server',
  'via',
  'etag',
])

const cancelEarlyResponses = cancelAt(
  (step, earlier) => ends(step, 'server') && !earlier.some((one) => ends(one, 'client')),
)
const awaitRequests = changeScripts((script) => ({
  ...script,
  steps: script.steps.map((step) => (ends(step, 'client') ? { ...step, waits: true } : step)),
}))

export const http2Differences: readonly Difference[] = [
  { subject: '`Date`', hide: hideLines(/^date:/) },
  { subject: 'Forwarding headers', hide: hideLines(/^x-(?:forwarded|envoy)-/) },
  {
    subject: 'Never-indexed headers',
    hide: changeLines((lines) => lines.map((line) => line.replace(/ \(indexed\)$/, ''))),
  },
  { subject: 'Cookies', avoid: changeFields((all) => all.filter(({ name }) => name !== 'cookie')) },
  {
    subject: 'Repeated headers',
    avoid: changeFields((all) =>
      all.filter(
        (one) => !joinedNames.has(one.name) || one === all.find(({ name }) => name === one.name),
      ),
    ),
  },
  {
    subject: '`Host`',
    avoid: changeFields((all) => {
      const host = all.find(({ name }) => name === 'host')
      const rest = all.filter(({ name }) => name !== 'host' && name !== ':authority')
      return host === undefined ? all : [{ name: ':authority', value: host.value }, ...rest]
    }),
  },
  {
    subject: '`OPTIONS *`',
    avoid: changeFields((all) =>
      all.map((one) => (one.value === '*' ? { ...one, value: '/' } : one)),
    ),
  },
  {
    subject: 'Spaces around a value',
    avoid: changeFields((all) =>
      all.map((one) => ({ ...one, value: one.value.replace(/^\t| $/, '') })),
    ),
  },
  {
    subject: '`:scheme`',
    avoid: changeFields((all) =>
      all.map((one) => (one.name === ':scheme' ? { ...one, value: ownScheme } : one)),
    ),
  },
  {
    subject: 'Headers of the connection',
    avoid: changeFields((all) =>
      all.filter(({ name, value }) => name !== 'http2-settings' && value !== 'Trailers'),
    ),
  },
  {
    subject: 'Many headers',
    avoid: changeFields((all) => all.filter(({ name }) => !/^x-\d+$/.test(name))),
  },
  {
    subject: 'Empty DATA frames',
    avoid: changeActions((one) =>
      one.type === 'data' && !one.bytes.length && !one.endsStream ? [] : [one],
    ),
  },
  {
    subject: 'Interim responses',
    hide: changeObservations(({ client, server }) => ({
      client: { ...client, interimHeads: client.interimHeads.slice(0, 1) },
      server,
    })),
  },
  {
    subject: 'Early responses',
    avoid: (scenario) => awaitRequests(cancelEarlyResponses(scenario)),
  },
  {
    subject: 'Bytes before a tunnel opens',
    avoid: cancelAt(
      (step, earlier, { kind }) =>
        kind.endsWith('connect') && step.by === 'client' && !isOpen(earlier),
    ),
  },
  {
    subject: 'The upstream aborts',
    hide: changeObservations((seen, script) => {
      if (script.abortedBy !== 'server') return seen
      const { client } = seen
      const isOwn =
        statusOf(script.steps) === undefined &&
        /^:status: 50[23]|^grpc-status: 14/m.test(client.head?.join('\n') ?? '')
      const ending = isOwn
        ? ['abort']
        : client.ending.map((one) => one.replace(/^(?:reset|failure) .*/, 'abort'))
      return { ...seen, client: { ...client, ...(isOwn && { head: undefined, body: '' }), ending } }
    }),
  },
  {
    subject: 'The client aborts',
    hide: changeObservations(({ client, server }) => ({
      client,
      server: server && {
        ...server,
        ending: server.ending.map((one) => one.replace(/^reset .*/, 'reset')),
      },
    })),
  },
  {
    subject: 'A GOAWAY excludes a request',
    avoid: (scenario) => ({ ...scenario, isExcludedFirst: false }),
  },
]

function ends({ by, actions }: Step, side: Side): boolean {
  return by === side && actions.some((one) => 'endsStream' in one && one.endsStream === true)
}

/** Lets the client cancel instead of the first later step that fits. */
function cancelAt(fits: (step: Step, earlier: readonly Step[], script: Script) => boolean) {
  return changeScripts((script) => {
    const { kind, steps } = script
    const index = steps.findIndex((step, at) => at > 0 && fits(step, steps.slice(0, at), script))
    if (index < 0) return script
    const cancel: Step = { by: 'client', actions: [{ type: 'reset', code: 8 }], waits: false }
    const earlier = steps.slice(0, index).map((step) => ({ ...step, waits: true }))
    return { kind, steps: [...earlier, cancel], abortedBy: 'client' }
  })
}

function isOpen(steps: readonly Step[]): boolean {
  return statusOf(steps)?.startsWith('2') === true
}

function statusOf(steps: readonly Step[]): string | undefined {
  const fields = steps.flatMap(({ actions }) =>
    actions.flatMap((one) => (one.type === 'fields' ? one.fields : [])),
  )
  return fields.find(({ name, value }) => name === ':status' && Number(value) >= 200)?.value
}

function changeScripts(change: (script: Script) => Script): (scenario: Scenario) => Scenario {
  return (scenario) => ({ ...scenario, scripts: scenario.scripts.map(change) })
}

function changeActions(change: (action: Action) => Action[]): (scenario: Scenario) => Scenario {
  return changeScripts((script) => ({
    ...script,
    steps: script.steps.map((step) => ({ ...step, actions: step.actions.flatMap(change) })),
  }))
}

function changeFields(change: (fields: Field[]) => Field[]): (scenario: Scenario) => Scenario {
  return changeActions((one) => [
    one.type === 'fields' ? { ...one, fields: change(one.fields) } : one,
  ])
}

function changeObservations(change: (seen: Observation, script: Script) => Observation) {
  return (all: readonly Observation[], { scripts }: Scenario): Observation[] =>
    all.map((seen, index) => change(seen, scripts[index]!))
}

function changeLines(change: (lines: string[]) => string[]) {
  const changeView = (view: View): View => ({
    ...view,
    interimHeads: view.interimHeads.map(change),
    head: view.head && change(view.head),
    trailers: change(view.trailers),
  })
  return changeObservations(({ client, server }) => ({
    client: changeView(client),
    server: server && changeView(server),
  }))
}

function hideLines(pattern: RegExp) {
  return changeLines((lines) => lines.filter((line) => !pattern.test(line)))
}
