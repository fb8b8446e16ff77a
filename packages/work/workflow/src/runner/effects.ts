/** Builds the entries that affect other workflows, and the effects that are stored with them. */
import { hash } from 'node:crypto'
import { describeDataType } from '@settee/durable/internal'
import { buildCancellation } from '@settee/durable/internal/core'
import { addRunHead, withAttributes, type Effect } from '@settee/scheduler/internal/histories'
import type { Begin, EntryOf } from '../core/entries.ts'
import type { History } from '../core/history.ts'
import { roundAfter, tagPrefixOf, type Operation } from '../core/operation.ts'
import { attachRestart, buildRunHead } from '../run-settings.ts'
import { encodeValue } from '../values.ts'
import type { Identity, Message, Request, WaitCode } from './request.ts'
import { describePlace } from './scope-runs.ts'

const maxIdLength = 200

export function beginOf(
  request: Request,
  history: History,
  identity: Identity,
  now: number,
): Begin {
  const { key, draft, isCleanUp } = request
  const { message, delayMs } = draft
  const begin = {
    is: 'begin' as const,
    key,
    ...draft.begin,
    ...(isCleanUp && { isCleanUp }),
    ...(request.place && { place: describePlace(request.place) }),
    ...(draft.wait && describeData(draft.wait, draft.begin.events!)),
  }
  if (delayMs !== undefined) return { ...begin, until: now + delayMs }
  if (message === undefined) return begin
  const discarded = history.discarded.get(key)
  const round = roundAfter(discarded)
  // After a retry, an effect that still holds is adopted, and is not repeated.
  if (discarded?.round === round) return { ...begin, target: discarded.begin.target! }
  const id =
    message.id ?? deriveId(identity, `${begin.kind}${key.slice(key.lastIndexOf('#') + 1)}`, round)
  return { ...begin, target: { job: message.job, id } }
}

function describeData({ events }: WaitCode, names: readonly string[]): Pick<Begin, 'dataTypes'> {
  const dataTypes = names.map((name) =>
    describeDataType(events.find(([, event]) => event.name === name)![1].schema),
  )
  return dataTypes.some(Boolean) ? { dataTypes } : {}
}

/** Such as `renewal:ada:child3`. The job of the new workflow has its name. */
function deriveId(
  { name, id, generation, runMark }: Identity,
  ordinal: string,
  round: number,
): string {
  const run = runMark === undefined ? '' : `${runMark}.`
  const suffix = `${run}${ordinal}${generation === 0 ? '' : `g${generation}`}${round === 0 ? '' : `r${round}`}`
  const readable = `${name}:${id}:${suffix}`
  return readable.length <= maxIdLength ? readable : `${name}:${hash('sha256', id)}:${suffix}`
}

export function effectOfBegin(
  operation: Operation,
  message: Message,
  sender: { readonly history: History; readonly identity: Identity; readonly trace: string },
): Effect | undefined {
  if (operation.predecessor !== undefined) return undefined
  const { kind, target } = operation.begin
  const tag = tagPrefixOf(sender.identity) + operation.effectKey
  const text =
    message.start === undefined
      ? message.text
      : addHead(message, signalIdOf(operation, sender.history, sender.identity), sender.trace)
  if (kind === 'signal') {
    const signalId = signalIdOf(operation, sender.history, sender.identity)
    return { kind, tag, ...target!, signalId, text, isAction: false }
  }
  const isDetached = kind === 'start'
  const trace = message.attributes ? withAttributes(sender.trace, message.attributes) : sender.trace
  return { kind: 'start', tag, ...target!, payload: text, trace, isDetached }
}

function addHead({ job, text, start }: Message, requestId: string, trace: string): string {
  const [head, payload] = [buildRunHead(start!, requestId), start!.payload]
  if (payload === undefined) return addRunHead(head, text)
  const signal = attachRestart(text, job, payload, start!, trace)
  return addRunHead({ ...head, payloadLength: payload.length }, payload + signal, trace)
}

export function effectOfCancel(child: Operation, history: History, identity: Identity): Effect {
  const ending = history.cancellation === undefined ? 'has ended' : 'was cancelled'
  const cause = child.isAborted ? 'has stopped waiting for it' : ending
  const text = encodeValue(
    { ...buildCancellation(`its parent ${cause}`), isFromParent: true },
    'a cancellation',
  )!
  const signalId = signalIdOf(child, history, identity)
  return { kind: 'signal', tag: '', ...child.begin.target!, signalId, text, isAction: true }
}

/** The seed tells apart two workflows that have had the same id. */
function signalIdOf({ effectKey }: Operation, { script }: History, identity: Identity): string {
  const { seed } = script[0] as EntryOf<'start'>
  return hash('sha256', JSON.stringify([identity, seed, effectKey]), 'base64url').slice(0, 22)
}
