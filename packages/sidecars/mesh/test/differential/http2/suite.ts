/**
 * The HTTP/2 exchanges of the differential test. What the ends saw is compared as it is, except for
 * the changes in "What the sidecar changes in HTTP/2" of docs/sidecar/http.md.
 */
import { constants } from 'node:http2'
import { summarizeBytes, type Suite } from '../compare.ts'
import type { Path } from '../paths.ts'
import { secretNames } from './heads.ts'
import type { Field } from './hpack.ts'
import { valueOf, type Abort, type Message } from './peer.ts'
import { Player, scriptHeader, type Played } from './player.ts'
import { generateScenario, type Scenario, type Script, type Side } from './scenarios.ts'

const { NGHTTP2_CANCEL, NGHTTP2_HTTP_1_1_REQUIRED, NGHTTP2_INTERNAL_ERROR } = constants
const { NGHTTP2_NO_ERROR, NGHTTP2_REFUSED_STREAM } = constants

/** What one end has received. A header is `name: value`. */
export interface View {
  interimHeads: string[][]
  head: string[] | undefined
  body: string
  trailers: string[]
  /** `complete`, a reset, both, or the status with which a proxy has reported a failure. */
  ending: string[]
}

export interface Observation {
  readonly client: View
  /** Undefined if the request has not arrived. */
  readonly server: View | undefined
}

export const http2Suite: Suite<Scenario> = {
  generate: generateScenario,
  async start(owner, path) {
    const player = await Player.start(owner, path)
    return async (scenario): Promise<Observation[]> =>
      (await player.play(scenario)).map((played) => ({
        client: observeClient(played, path),
        server: played.server && observeServer(played, path),
      }))
  },
}

function observeServer({ script, client, server }: Played, path: Path): View {
  const { received, abort } = server!
  const view = describe(received, losesDataOf(script, 'client') ? client.sent : undefined)
  const fields = script.kind === 'grpc' ? received.head! : removeForwarding(received.head!, path)
  view.head = describeHead(
    fields
      .filter(({ name }) => name !== scriptHeader && (path.proxyCount || name !== 'http2-settings'))
      .map((field) => (path.proxyCount === 0 ? cleanRequestField(field) : field)),
  )
  // A sidecar cancels the stream of a client that has gone, or has reset it without an error code.
  const isCancelled = path.proxyCount === 0 && (abort === 'lost' || abort === NGHTTP2_NO_ERROR)
  if (abort !== undefined) view.ending.push(`reset ${isCancelled ? NGHTTP2_CANCEL : abort}`)
  return view
}

function losesDataOf({ mayLoseData, abortedBy }: Script, side: Side): boolean {
  return mayLoseData === true && abortedBy === side
}

function cleanRequestField(field: Field): Field {
  const value = field.value.replace(/^[ \t]+|[ \t]+$/g, '')
  return { ...field, value: field.name === 'te' ? value.toLowerCase() : value }
}

/** Returns the fields as they were before each proxy added its part, with these two at the end. */
function removeForwarding(fields: readonly Field[], { proxyCount, hasTlsEnds }: Path): Field[] {
  const addresses = valueOf(fields, 'x-forwarded-for')?.split(', ') ?? []
  const added = addresses.splice(addresses.length - proxyCount)
  const isAdded = added.length === proxyCount && added.every((one) => one === '127.0.0.1')
  const scheme = proxyCount > 0 ? 'missing' : hasTlsEnds ? 'https' : 'http'
  return [
    ...fields.filter(({ name }) => !name.startsWith('x-forwarded-')),
    { name: 'x-forwarded-for', value: isAdded ? addresses.join(', ') : 'not appended' },
    { name: 'x-forwarded-proto', value: valueOf(fields, 'x-forwarded-proto') ?? scheme },
  ]
}

function observeClient({ script, client, server }: Played, path: Path): View {
  const { received, abort } = client
  const view = describe(received, losesDataOf(script, 'server') ? server?.sent : undefined)
  // An abort may overtake them, because they are not awaited.
  if (server?.sent.head === undefined) view.interimHeads = []
  const failure = [received.head, received.trailers].find((one) => valueOf(one, 'settee-error'))
  if (failure !== undefined) {
    const status = valueOf(failure, script.kind === 'grpc' ? 'grpc-status' : ':status')
    const own = failure === received.head ? { head: undefined, body: '' } : {}
    return { ...view, ...own, trailers: [], ending: [`failure ${status}`] }
  }
  if (abort === undefined) return view
  const isGrpc = script.kind === 'grpc'
  view.ending.push(path.proxyCount > 0 ? `reset ${abort}` : translate(abort, received, isGrpc))
  return view
}

/** Returns how a sidecar reports that the server has aborted a stream. */
function translate(abort: Abort, { head, hasEnded }: Message, isGrpc: boolean): string {
  if (hasEnded) return `reset ${abort === 'lost' ? NGHTTP2_NO_ERROR : abort}`
  const isRefused = abort === NGHTTP2_REFUSED_STREAM
  if (isRefused && head === undefined) return `failure ${isGrpc ? 14 : 503}`
  if (isGrpc) return `failure ${abort === NGHTTP2_CANCEL ? 1 : 13}`
  if (head === undefined && abort !== NGHTTP2_HTTP_1_1_REQUIRED) return 'failure 502'
  const hasNoErrorCode = abort === 'lost' || abort === NGHTTP2_NO_ERROR || isRefused
  return `reset ${hasNoErrorCode ? NGHTTP2_INTERNAL_ERROR : abort}`
}

/** @param sent given if any first part of its body may have arrived. */
function describe(message: Message, sent: Message | undefined): View {
  const body = Buffer.concat(message.chunks)
  const isStart = sent && Buffer.concat(sent.chunks).subarray(0, body.length).equals(body)
  return {
    interimHeads: message.interimHeads.map(describeGrouped),
    head: message.head && describeHead(message.head),
    body: isStart ? 'the start of the body' : summarizeBytes(body),
    trailers: describeGrouped(message.trailers ?? []),
    ending: message.hasEnded ? ['complete'] : [],
  }
}

/** The order of pseudo-headers has no meaning. */
function describeHead(fields: readonly Field[]): string[] {
  const isPseudo = ({ name }: Field): boolean => name.startsWith(':')
  const regular = fields.filter((field) => !isPseudo(field))
  return [...describeGrouped(fields.filter(isPseudo)), ...regular.map(describeField)]
}

/** Keeps only the order of the values of each name. */
function describeGrouped(fields: readonly Field[]): string[] {
  const compare = (a: Field, b: Field): number => Number(a.name > b.name) - Number(a.name < b.name)
  return fields.toSorted(compare).map(describeField)
}

function describeField({ name, value, isNeverIndexed }: Field): string {
  const text = value.length > 100 ? summarizeBytes(Buffer.from(value, 'latin1')) : value
  return `${name}: ${text}${secretNames.has(name) && !isNeverIndexed ? ' (indexed)' : ''}`
}
