/** Generates scripts for both ends of HTTP/2 streams, which may be cut off at any point. */
import type { Dice } from '../dice.ts'
import { createField, generateFields, generateGrpcStatus, generateInterimHead } from './heads.ts'
import { generateRequestHead, generateResponseHead, type Kind } from './heads.ts'
import type { Field } from './hpack.ts'
import { valueOf, type Framing } from './peer.ts'

export type Side = 'client' | 'server'

export type Action =
  | ({ readonly type: 'fields'; readonly fields: Field[] } & Framing)
  | ({ readonly type: 'data'; readonly bytes: Buffer } & Framing)
  /** Frames that mean nothing for the stream. `goaway` lets it finish. */
  | { readonly type: 'ping' | 'priority' | 'unknown frame' | 'goaway' }
  | { readonly type: 'reset' | 'goaway and close'; readonly code: number }
  | { readonly type: 'close' | 'reset connection' }

export interface Step {
  readonly by: Side
  /** They are sent in one write, as far as the windows allow. */
  readonly actions: readonly Action[]
  /** Whether all that has been sent must arrive before the next step. */
  readonly waits: boolean
}

export interface Script {
  readonly kind: Kind
  readonly steps: readonly Step[]
  /** The side whose last step ends the stream or the connection. */
  readonly abortedBy?: Side
  /** Whether that step sends data first, which the abort may discard. */
  readonly mayLoseData?: boolean
}

export interface Scenario {
  readonly clientWindowBytes: number
  /** Whether the server answers the first arrival with a GOAWAY that excludes it. */
  readonly isExcludedFirst: boolean
  /** They run at once, on one connection. */
  readonly scripts: readonly Script[]
}

const kinds = ['plain', 'plain', 'plain', 'grpc', 'grpc', 'connect', 'extended connect'] as const
const sizes = [0, 1, 5, 5, 300, 300, 16_384, 16_385, 65_535, 150_000]
/** Those of RFC 9113, and one that is not defined. */
const errorCodes = [0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 8, 9, 10, 11, 12, 13, 0xbeef]

export function generateScenario(dice: Dice): Scenario {
  const isAlone = dice.chance(0.7)
  return {
    clientWindowBytes: dice.pick([5000, 65_535, 65_535, 2 ** 24]),
    isExcludedFirst: isAlone && dice.chance(0.05),
    scripts: dice.repeat(isAlone ? 1 : 2, isAlone ? 1 : 3, () => generateScript(dice, isAlone)),
  }
}

/** @param isAlone whether the script may end the connection. */
function generateScript(dice: Dice, isAlone: boolean): Script {
  const kind = dice.pick(kinds)
  const head = generateRequestHead(dice, kind)
  const isTunnel = valueOf(head, ':method') === 'CONNECT'
  const trailers = !isTunnel && dice.chance(0.25) ? generateFields(dice) : undefined
  const parts = {
    client: generateMessage(dice, { head, trailers, hasBody: true, mayHaveLength: !isTunnel }),
    server: generateResponse(dice, kind, valueOf(head, ':method') === 'HEAD'),
  }
  const steps: Step[] = [{ by: 'client', actions: parts.client.shift()!, waits: true }]
  const earlyChance = dice.pick([0, 0.5, 0.9])
  while (parts.client.length + parts.server.length > 0) {
    const isServers = parts.server.length > 0 && (!parts.client.length || dice.chance(earlyChance))
    const by = isServers ? 'server' : 'client'
    const noise = dice.pick([
      'ping',
      'priority',
      'unknown frame',
      isAlone ? 'goaway' : 'ping',
    ] as const)
    const actions = [...(dice.chance(0.1) ? [{ type: noise }] : []), ...parts[by].shift()!]
    steps.push({ by, actions, waits: dice.chance(0.5) })
  }
  if (dice.chance(0.4)) return { kind, steps }
  return { kind, ...cutOff(dice, steps.slice(0, dice.between(1, steps.length)), isAlone) }
}

function generateResponse(dice: Dice, kind: Kind, isForHead: boolean): Action[][] {
  const head = generateResponseHead(dice, kind)
  const status = valueOf(head, ':status')!
  const interim = dice.repeat(0, dice.chance(0.2) ? 2 : 0, (): Action[] => [
    { type: 'fields', fields: generateInterimHead(dice) },
  ])
  const hasBody = !isForHead && !['204', '205', '304'].includes(status)
  const mayHaveLength = kind === 'plain' && hasBody
  let trailers: Field[] | undefined
  if (kind === 'grpc' && status === '200') {
    if (dice.chance(0.3)) {
      const fields = [...head, ...generateGrpcStatus(dice)]
      return [...interim, [{ type: 'fields', fields, endsStream: true }]]
    }
    trailers = dice.shuffle([...generateGrpcStatus(dice), ...generateFields(dice)])
  } else if (kind === 'plain' && !isForHead && dice.chance(0.3)) trailers = generateFields(dice)
  if (isForHead && status === '200') head.push(createField('content-length', '1234'))
  const parts = generateMessage(dice, { head, trailers, hasBody, mayHaveLength })
  // The sidecar ends a response to HEAD with its head.
  return [...interim, ...(isForHead ? [parts.flat()] : parts)]
}

interface MessageForm {
  readonly head: Field[]
  readonly trailers: Field[] | undefined
  readonly hasBody: boolean
  readonly mayHaveLength: boolean
}

function generateMessage(dice: Dice, form: MessageForm): Action[][] {
  const chunks = dice.repeat(0, form.hasBody ? 3 : 0, () => dice.bytes(dice.pick(sizes)))
  const length = String(chunks.reduce((sum, chunk) => sum + chunk.length, 0))
  const hasLength = form.mayHaveLength && dice.chance(0.3)
  const head = hasLength ? [...form.head, createField('content-length', length)] : form.head
  const parts: Action[] = [
    { type: 'fields', fields: head },
    ...chunks.map((bytes) => ({ type: 'data', bytes }) as const),
  ]
  if (form.trailers !== undefined) parts.push({ type: 'fields', fields: form.trailers })
  else if (dice.chance(0.3)) parts.push({ type: 'data', bytes: Buffer.alloc(0) })
  return parts.map((part, index) => {
    const endsStream = index === parts.length - 1
    return [{ ...part, endsStream, isPadded: dice.chance(0.1), isSplit: dice.chance(0.1) }]
  })
}

function cutOff(dice: Dice, steps: readonly Step[], isAlone: boolean): Omit<Script, 'kind'> {
  const by = dice.pick(['client', 'server'])
  const code = dice.pick(errorCodes)
  const type = isAlone
    ? dice.pick(['reset', 'reset', 'reset', 'goaway and close', 'close', 'reset connection'])
    : 'reset'
  const abort: Action = { type, code }
  const last = steps.at(-1)!
  const ends = ({ actions }: Step) => actions.some((one) => 'endsStream' in one && one.endsStream)
  const mayLoseData = !ends(last) && last.actions.at(-1)!.type === 'data'
  const isResponseComplete = steps.some((step) => step.by === 'server' && ends(step))
  // What completes a response, or an answered request, must arrive whatever follows it.
  const mustArrive = ends(last) && isResponseComplete && type !== 'reset connection'
  const joinsLast = last.by === by && steps.length > 1 && (mayLoseData || mustArrive)
  const isJoined = joinsLast && dice.chance(0.7)
  const earlier = isJoined ? steps.slice(0, -1) : steps
  return {
    steps: [
      ...earlier.slice(0, -1),
      { ...earlier.at(-1)!, waits: true },
      { by, actions: [...(isJoined ? last.actions : []), abort], waits: false },
    ],
    abortedBy: by,
    mayLoseData: isJoined && mayLoseData,
  }
}
