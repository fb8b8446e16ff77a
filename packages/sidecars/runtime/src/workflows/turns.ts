/** Runs the turns of one attempt of a workflow, one at a time. */
import type { Problem } from '@settee/durable/internal/core'
import type { HistoryChannel } from '@settee/durable/internal/runner'
import { recordTurn, type Turn } from './actions.ts'
import { endingOf } from './events.ts'
import type { IgnoredFields } from './ignored-fields.ts'
import { encodeEvent, type Instance } from './instance.ts'
import { blankAction, turnResponse, type Action, type TurnResponse } from './messages.ts'
import { findStall, stallOf, type Stall } from './mistakes.ts'
import { readReceivedHistory } from './propagation.ts'
import { failureOf, maxValueBytes } from './stored.ts'
import type { WorkItem, WorkItems } from './work-items.ts'

export interface TurnOptions {
  readonly items: WorkItems
  readonly namespace: string
  readonly turnTimeoutMs: number
  readonly maxMessageBytes: number
  readonly ignored: IgnoredFields
}

interface RunningTurn extends Turn {
  readonly item: WorkItem | undefined
  response?: TurnResponse
}

/** Within an attempt that an activity keeps running: the pause before a stalled turn is repeated. */
const stallPauseMs = 5000
/** What an event and a work item need in addition to the events' own bytes. */
const overheadBytes = { event: 5, item: 500 }

export class Turns {
  /** Why the last turn could not be recorded. */
  problem: Problem | undefined
  readonly #options: TurnOptions
  readonly #instance: Instance
  readonly #channel: HistoryChannel
  readonly #onChange: () => void
  #running: RunningTurn | undefined
  #notBefore: number

  constructor(
    options: TurnOptions,
    instance: Instance,
    channel: HistoryChannel,
    onChange: () => void,
  ) {
    this.#options = options
    this.#instance = instance
    this.#channel = channel
    this.#onChange = onChange
    this.#notBefore = instance.start.startAt ?? 0
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** When a turn can start or times out. Infinity if none is needed. */
  get dueAt(): number {
    if (this.#running !== undefined) return this.#running.at + this.#options.turnTimeoutMs
    return this.#instance.needsTurn ? this.#notBefore : Infinity
  }

  /** Records the response, if it has arrived. Returns whether it has. */
  collect(): boolean {
    const turn = this.#running
    if (turn?.response === undefined) {
      if (turn !== undefined && this.#channel.now >= this.dueAt) {
        const message = `the application has not answered a turn within ${this.#options.turnTimeoutMs} ms; check its worker`
        this.#pause('bug', stallOf(message))
      }
      return false
    }
    const { response } = turn
    const stall =
      findStall(this.#instance, response, turn.count) ?? this.#checkPropagation(response)
    if (stall !== undefined) {
      this.#pause('mismatch', stall)
      return false
    }
    this.#running = undefined
    this.problem = undefined
    for (const action of response.actions) this.#options.ignored.checkAction(action)
    recordTurn(this.#instance, turn, response, this.#channel.entryTime)
    return true
  }

  startIfDue(): void {
    const [instance, { now, trace }] = [this.#instance, this.#channel]
    if (this.#running !== undefined || now < this.dueAt) return
    const { items, namespace, maxMessageBytes } = this.#options
    const { identity, executionId, past, inbox } = instance
    const turn = { at: Math.max(now, instance.turnAt), count: inbox.length, trace, namespace }
    const own = findOwnActions(instance)
    if (own !== undefined) {
      this.#running = {
        ...turn,
        item: undefined,
        response: { ...turnResponse.blank, actions: own },
      }
      return this.#onChange()
    }
    // A larger message would end the stream, and with it the work of all other workflows.
    if (measureTurn(instance) > maxMessageBytes) {
      const message = `the history exceeds ${maxMessageBytes} bytes; raise --max-body-size and the message limit of the SDK, or terminate the workflow`
      return this.#pause('full', stallOf(message))
    }
    const newEvents = [encodeEvent({ workflowStarted: {} }, turn.at), ...inbox]
    const propagated = readReceivedHistory(instance)
    const item: WorkItem = {
      name: instance.start.name,
      executionId,
      message: { turn: { id: identity.id, executionId, pastEvents: past, newEvents, propagated } },
      onResponse: (response: TurnResponse) => {
        this.#running!.response = response
        this.#onChange()
      },
      onRelease: () => {
        this.#running = undefined
        this.#onChange()
      },
    }
    this.#running = { ...turn, item }
    items.offer(item)
  }

  withdraw(): void {
    if (this.#running?.item !== undefined) this.#options.items.withdraw(this.#running.item)
    this.#running = undefined
  }

  /** A propagated history travels with an input: in a work item, and as base64 in a payload. */
  #checkPropagation({ actions }: TurnResponse): Stall | undefined {
    const hasReceived = this.#instance.start.propagated !== undefined
    const maxBytes = Math.min(this.#options.maxMessageBytes, maxValueBytes * 0.75)
    let historyBytes: number | undefined
    const isTooLarge = actions.some(({ task, child, completion }) => {
      const call = task ?? child
      if (!call?.propagation && !(hasReceived && completion?.status === 'CONTINUED_AS_NEW'))
        return false
      historyBytes ??= measureTurn(this.#instance)
      return historyBytes + Buffer.byteLength(call?.input ?? completion?.result ?? '') > maxBytes
    })
    return isTooLarge
      ? stallOf(`a propagated history and its input exceed ${maxBytes} bytes; propagate less`)
      : undefined
  }

  #pause(kind: Problem['kind'], stall: Stall): void {
    this.withdraw()
    this.problem = { key: '', kind, ...stall, awaitsNewCode: true }
    this.#notBefore = this.#channel.now + stallPauseMs
  }
}

function measureTurn({ past, inbox, start: { propagated = '' } }: Instance): number {
  return sizeOf(past) + sizeOf(inbox) + Buffer.byteLength(propagated, 'base64') + overheadBytes.item
}

function sizeOf(events: readonly Buffer[]): number {
  return events.reduce((sum, { length }) => sum + length + overheadBytes.event, 0)
}

/** Returns the actions of a firing that has no code in the application, or undefined. */
function findOwnActions({ start, operations: [operation] }: Instance): Action[] | undefined {
  const { name, version, input, activity, parent } = start
  const unset = { result: undefined, failure: undefined, details: undefined, newVersion: undefined }
  const complete = (ending: ReturnType<typeof endingOf>): Action[] => [
    {
      ...blankAction,
      completion: { ...unset, keptEvents: [], ...ending },
    },
  ]
  if (name === '') {
    const message = 'the input must be {"name": the name of a workflow, "input": its input}'
    return complete({ status: 'FAILED', failure: failureOf('BadInput', message) })
  }
  if (activity === undefined) return undefined
  if (operation === undefined) {
    const task = { name, version, input, ...activity, router: blankAction.router, propagation: 0 }
    return [{ ...blankAction, id: parent!.taskId, task }]
  }
  if (operation.end === undefined) return []
  const { status, value } = operation.outcome!
  return complete(endingOf({ status: status === 'failed' ? status : 'succeeded', value }))
}
