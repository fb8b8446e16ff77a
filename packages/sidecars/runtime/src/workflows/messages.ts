/** The protobuf messages of the durable task protocol that a worker sends and receives. */
import {
  bytes,
  flag,
  int,
  message,
  ms,
  optional,
  repeated,
  text,
} from '@settee/protobuf/internal/schema'
import type { Decoded, Draft, Type } from '@settee/protobuf/internal/schema'
import { apiMessage } from '../protocol/fields.ts'

/** In the order of their numbers. */
// prettier-ignore
const statusNames = [
  'RUNNING', 'COMPLETED', 'CONTINUED_AS_NEW', 'FAILED', 'CANCELED', 'TERMINATED', 'PENDING', 'SUSPENDED', 'STALLED',
] as const
export type StatusName = (typeof statusNames)[number]

export const status: Type<StatusName> = {
  blank: 'RUNNING',
  write: (writer, field, name) => writer.varint(field, statusNames.indexOf(name)),
  read: (reader) => statusNames[reader.varint()] ?? 'FAILED',
}

const wrapper = message({ value: [1, text] })

/** `google.protobuf.StringValue`. */
export const stringValue: Type<string | undefined, string> = {
  blank: undefined,
  write: (writer, field, value) => wrapper.write(writer, field, { value }),
  read: (reader) => wrapper.read(reader, wrapper.blank).value,
}

/** `inner` is the encoded cause, which has this type too. */
export const failure = apiMessage({
  type: [1, text],
  message: [2, text],
  stack: [3, stringValue],
  inner: [4, optional(bytes)],
  isNonRetriable: [5, flag],
})
export type Failure = Decoded<typeof failure>

export const router = message({
  source: [1, text],
  target: [2, optional(text)],
  namespace: [3, optional(text)],
})

export const traceContext = message({ parent: [1, text], state: [3, stringValue] })

/** Not in ms, because SDKs recognise a wait without a timeout by the nanoseconds of its timer. */
const exactTime = message({ seconds: [1, int], nanos: [2, int] })
const instance = message({ id: [1, text], executionId: [2, stringValue] })
const version = message({ patches: [1, repeated(text)], name: [2, optional(text)] })
const raised = message({ name: [1, text], input: [2, stringValue] })
const nothing = optional(message({}))
const named = optional(message({ name: [1, text] }))
const retryOf = optional(message({ id: [1, text] }))
const withInput = message({ input: [1, stringValue] })
const completed = message({ id: [1, int], result: [2, stringValue], executionId: [3, text] })
const failed = message({ id: [1, int], failure: [2, failure], executionId: [3, text] })
const parent = message({
  taskId: [1, int],
  name: [2, stringValue],
  instance: [4, instance],
  appId: [5, text],
})

// prettier-ignore
export const historyEvent = message({
  id: [1, int],
  at: [2, ms],
  executionStarted: [3, optional(message({ name: [1, text], version: [2, stringValue], input: [3, stringValue], instance: [4, instance], parent: [5, parent] }))],
  executionCompleted: [4, optional(message({ status: [1, status], result: [2, stringValue], failure: [3, failure] }))],
  taskScheduled: [6, optional(message({ name: [1, text], input: [3, stringValue], executionId: [5, text] }))],
  taskCompleted: [7, optional(completed)],
  taskFailed: [8, optional(failed)],
  childCreated: [9, optional(message({ id: [1, text], name: [2, text], retryOf: [8, retryOf] }))],
  childCompleted: [10, optional(completed)],
  childFailed: [11, optional(failed)],
  timerCreated: [12, optional(message({
    fireAt: [1, exactTime], name: [2, optional(text)],
    forSleep: [4, nothing], forEvent: [5, named], forTaskRetry: [6, named], forChildRetry: [7, named],
  }))],
  timerFired: [13, optional(message({ fireAt: [1, exactTime], id: [2, int] }))],
  workflowStarted: [14, optional(message({ version: [1, version] }))],
  eventSent: [16, optional(message({ id: [1, text], name: [2, text] }))],
  eventRaised: [17, optional(raised)],
  executionSuspended: [21, optional(withInput)],
  executionResumed: [22, optional(withInput)],
  router: [30, router],
  detachedCreated: [32, optional(message({ id: [1, text] }))],
})
export type HistoryEvent = Draft<typeof historyEvent>

// prettier-ignore
const timer = message({
  fireAt: [1, exactTime], name: [2, optional(text)],
  forSleep: [3, nothing], forEvent: [4, named], forTaskRetry: [5, named], forChildRetry: [6, named],
})
export type Timer = Decoded<typeof timer>

// prettier-ignore
const action = message({
  id: [1, int],
  // Older SDKs put the router into the task or child.
  task: [2, optional(message({
    name: [1, text], input: [3, stringValue], router: [4, router], executionId: [5, text], propagation: [6, int],
    version: [2, stringValue],
  }))],
  child: [3, optional(message({
    id: [1, text], name: [2, text], input: [4, stringValue], router: [5, router], propagation: [6, int],
    version: [3, stringValue], retryOf: [7, retryOf],
  }))],
  timer: [4, optional(timer)],
  event: [5, optional(message({ instance: [1, instance], name: [2, text], input: [3, stringValue] }))],
  completion: [6, optional(message({
    status: [1, status], result: [2, stringValue], failure: [6, optional(failure)], details: [3, stringValue], newVersion: [4, stringValue],
    keptEvents: [5, repeated(message({ raised: [17, optional(message({ name: [1, text] }))] }))],
  }))],
  router: [9, router],
  lacksVersion: [10, nothing],
  detached: [11, optional(message({
    id: [1, text], name: [2, text], version: [3, stringValue], input: [4, stringValue], startAt: [5, ms],
    executionId: [6, stringValue], tags: [7, repeated(bytes)], parentTraceContext: [8, optional(bytes)],
  }))],
})
export type Action = Decoded<typeof action>
export const blankAction: Action = action.blank

export const turnResponse = apiMessage({
  id: [1, text],
  actions: [2, repeated(action)],
  customStatus: [3, stringValue],
  token: [4, text],
  processedCount: [5, optional(message({ value: [1, int] }))],
  version: [6, optional(version)],
})
export type TurnResponse = Decoded<typeof turnResponse>

export const activityResponse = apiMessage({
  id: [1, text],
  taskId: [2, int],
  result: [3, stringValue],
  failure: [4, optional(failure)],
  token: [5, text],
})
export type ActivityResponse = Decoded<typeof activityResponse>

// prettier-ignore
export const workItem = message({
  turn: [1, optional(message({
    id: [1, text], executionId: [2, stringValue], pastEvents: [3, repeated(bytes)], newEvents: [4, repeated(bytes)],
    propagated: [8, optional(bytes)],
  }))],
  activity: [2, optional(message({
    name: [1, text], input: [3, stringValue], instance: [4, instance], taskId: [5, int],
    trace: [6, traceContext], executionId: [7, text], version: [2, stringValue], propagated: [8, optional(bytes)],
  }))],
  token: [10, text],
})
export type WorkItemMessage = Draft<typeof workItem>

// prettier-ignore
export const propagatedHistory = message({
  scope: [1, int],
  chunks: [2, repeated(message({ events: [1, repeated(bytes)], appId: [2, text], id: [3, text], name: [4, text] }))],
})
