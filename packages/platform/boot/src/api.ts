/**
 * The system API, which every process serves whatever modules it runs: overview, incidents,
 * timeline search and change log. This file has no Node imports, so that the console and the
 * command line can share it.
 */
import { defineContract, method } from '@settee/kit/internal/contract'
import type { Method, MethodOptions } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { forOperators, hideCheckError, hideQuotes } from './for-operators.ts'
import type { Shown, ShownBy } from './shown.ts'

export { forOperators, hiddenText, hideQuotes, type Mask } from './for-operators.ts'
export { subjectOf, withPreconditions, type Subject } from './preconditions.ts'
export type { Shown, ShownBy }

/** The names and numbers in a message, so that the console can translate the message. */
const Values = v.record(v.string(), v.union([v.string(), v.number()]))

/** A problem that Settee cannot resolve by itself, and that needs an operator. */
export const Incident = forOperators(
  v.object({
    /** Identifies the incident. It does not change while the incident is open. */
    id: v.string(),
    /** The module that reports the incident, such as `tx`. */
    module: v.string(),
    /** The type of incident. The console translates it with the key `incident.KIND`. */
    kind: v.string(),
    /** The cause and the remedy, in English. */
    message: v.string(),
    /** Viewers and alerts get neither the value `reason` nor that part of the message. */
    values: Values,
    /** When the incident began, in ms since the Unix epoch. */
    since: v.number(),
    /** The console page where it can be resolved, such as `/transactions/127.0.0.1:8091:7`. */
    page: v.string(),
  }),
  hideQuotes,
)
export type Incident = ShownBy<typeof Incident>

/** One event in the timeline of an xid, a business key or a name. */
export const TimelineEntry = forOperators(
  v.object({
    at: v.number(),
    module: v.string(),
    kind: v.string(),
    /** What happened, in English. */
    message: v.string(),
    /** What the event happened to, such as `purchase order-42`. */
    subject: v.string(),
    /** The reason; empty if it is obvious. */
    why: forOperators(v.string()),
    values: Values,
    /** The console page with the details; empty if there is none. */
    page: v.string(),
    /** How often the event occurred in a row. `lastAt` is the time of the last occurrence. */
    count: v.number(),
    lastAt: v.number(),
    /** Whether the work is blocked at this event until an operator resolves an incident. */
    needsOperator: v.boolean(),
  }),
  hideQuotes,
)
export type TimelineEntry = ShownBy<typeof TimelineEntry>

/** The maximum number of entries in one response of `find`. */
export const timelinePageLength = 500

/** The fields of a timeline entry that a module provides. The process adds the others. */
export type TimelineEvent = Pick<
  TimelineEntry,
  'at' | 'kind' | 'message' | 'subject' | 'why' | 'values' | 'page'
>

/** An entry of the change log: one operator action. */
export const Change = v.object({
  id: v.number(),
  at: v.number(),
  by: v.string(),
  /** The operator's reason; empty if none was given. */
  why: v.string(),
  module: v.string(),
  /** The API method that was called, such as `repairBranch`. */
  method: v.string(),
  request: v.record(v.string(), v.unknown()),
  /** Describes the change in one English sentence. */
  message: v.string(),
  /**
   * `before` is the old value and `after` the new value, as text. Both are empty if the module does
   * not provide them.
   */
  before: v.string(),
  after: v.string(),
  /**
   * `pending` means that the change was accepted and waits, for example for an application; it
   * becomes `done` or `failed`. `lost` means that the change may or may not have taken effect.
   */
  outcome: v.picklist(['underWay', 'pending', 'done', 'refused', 'failed', 'lost']),
  /** The error message if the change was refused or has failed; otherwise empty. */
  refusal: v.string(),
  /** The call that reverts the change; null if it cannot be reverted. */
  undo: v.nullable(
    v.object({
      method: v.string(),
      request: v.record(v.string(), v.unknown()),
      /** When the revert ceases to be possible, in ms since the Unix epoch. */
      expiresAt: v.optional(v.number()),
    }),
  ),
  /** Set if `undo` is null only because the subject has changed since. */
  isSuperseded: v.optional(v.boolean()),
  /** Set if `undo` is null only because its time has passed. */
  isExpired: v.optional(v.boolean()),
  /** The id that the client gave its request. */
  requestId: v.optional(v.string()),
})
export type Change = ShownBy<typeof Change>

/** Returns the fields of a request that name its target, such as `(topic: orders, group: billing)`. */
export function formatTarget(request: Change['request']): string {
  const fields = Object.entries(request).filter(
    ([name, value]) =>
      ['string', 'number'].includes(typeof value) && value !== '' && !name.startsWith('if'),
  )
  const text = fields
    .map(([name, value]) => `${name}: ${String(value).slice(0, 100).toWellFormed()}`)
    .join(', ')
  return text === '' ? '' : `(${text})`
}

/** Names an action and its target, such as `registry set weight (address: 10.0.0.7:12200)`. */
export function formatAction({
  module,
  method,
  request,
}: Pick<Change, 'module' | 'method' | 'request'>): string {
  const words = method.replaceAll(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
  return `${module} ${words} ${formatTarget(request)}`.trimEnd()
}

/** The message of a change that has not been carried out. */
export function describeAttempt(change: Pick<Change, 'module' | 'method' | 'request'>): string {
  return `tried ${formatAction(change)}`
}

/** The status of the hash chain that protects the change log against alteration. */
export const Chain = v.object({
  /**
   * The last link of the hash chain, as `LINK:HASH`. If an operator saves this value elsewhere, it
   * can later be used to verify all earlier links.
   */
  head: v.string(),
  linkCount: v.number(),
  /**
   * The first link with a wrong hash, and a digest of all such links; null if the chain is intact.
   */
  break: v.nullable(v.object({ link: v.number(), mark: v.string() })),
})
export type Chain = ShownBy<typeof Chain>

/**
 * The links of the hash chain that are still retained, and the head that precedes the first
 * retained link.
 */
export const ChainExport = v.object({
  base: v.object({ link: v.number(), hash: v.string() }),
  lines: v.array(v.string()),
})
export type ChainExport = ShownBy<typeof ChainExport>

/** An address that a module listens on. */
export const ListenerInfo = v.object({
  /** The name of the module. */
  name: v.string(),
  address: v.string(),
  protocol: v.string(),
  connectionCount: v.number(),
})
export type ListenerInfo = ShownBy<typeof ListenerInfo>

/** Why a module is not ready. */
export const NotReadyReason = v.object({
  module: v.string(),
  message: forOperators(v.string(), hideCheckError),
})

/** The identity of an installation, and how far its journal has come. @format */
export const InstallationPosition = v.object({
  /** Empty until a leader has stored it. */
  id: v.string(),
  /** A random id for each start of a single server or leader. */
  term: v.string(),
  /** The number of durable records that the journal has ever had. */
  recordCount: v.number(),
  /**
   * The signed position, which an application hands back after a reconnect. Empty on a follower, and
   * during a hold.
   */
  proof: v.string(),
  /** Set under `settee dev`. */
  isDevelopment: v.optional(v.boolean()),
})
export type InstallationPosition = ShownBy<typeof InstallationPosition>

/** The summary of a process that its API returns, and that the console's first page shows. */
export const Overview = v.object({
  name: v.string(),
  namespace: v.string(),
  version: v.string(),
  startedAt: v.number(),
  now: v.number(),
  memoryBytes: v.number(),
  /** The data folder; null if there is none. It has the state, unless `journal` is present. */
  dataDir: v.nullable(v.string()),
  /** The database or Raft group that has the state, without user and password. */
  journal: v.optional(v.string()),
  /** The folder or database that has the queue's messages; absent if they are in memory. */
  messageStore: v.optional(v.string()),
  /** Why a module does not serve although the process runs it, by module name. */
  outages: v.optional(v.record(v.string(), v.string())),
  listeners: v.array(ListenerInfo),
  /** Why modules are not ready; empty if the process is ready. */
  notReadyReasons: v.array(NotReadyReason),
  incidentCount: v.number(),
  hasLogin: v.optional(v.boolean()),
  /** Set if the control plane runs inside an application. */
  isEmbedded: v.optional(v.boolean()),
  /** The modules that have an API. */
  modules: v.optional(v.array(v.string())),
  /** The modules that nothing uses at present. */
  unusedModules: v.optional(v.array(v.string())),
  /** Present under `settee dev`: the name that is recorded for a change that names no operator. */
  defaultOperator: v.optional(v.string()),
  /** Absent if the state is in memory. */
  installation: v.optional(InstallationPosition),
  /** The node that sends this response. Present only in a cluster. */
  node: v.optional(
    v.object({
      id: v.string(),
      /**
       * `waiting` means that the node is not a confirmed leader and cannot forward requests to a
       * leader either.
       */
      role: v.picklist(['leader', 'follower', 'waiting']),
      /** The ids of nodes that have stopped responding without closing their connections. */
      silent: v.array(v.string()),
      /** The modules that a new leader has not started yet. Their listeners are about to change. */
      starting: v.optional(v.array(v.string())),
    }),
  ),
})
export type Overview = ShownBy<typeof Overview>

const emptyRequest = v.object({})
const limit = countUpTo(500, 100)

/**
 * Creates the schema of an optional `limit` field: an integer from 1 to `max`, by default
 * `defaultValue`.
 */
export function countUpTo(max: number, defaultValue: number) {
  const summary = `Maximum number of entries, up to ${max}.`
  return v.optional(
    v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(max), v.description(summary)),
    defaultValue,
  )
}

const text = (summary: string, maxLength = 200) =>
  v.pipe(v.string(), v.maxLength(maxLength), v.description(summary))
const wholeNumber = (summary: string) =>
  v.pipe(v.number(), v.integer(), v.minValue(0), v.description(summary))
const flag = (summary: string) => v.optional(v.pipe(v.boolean(), v.description(summary)), false)

/** Schemas for common request fields. A summary becomes the help text of the field's flag. */
export const requestFields = {
  text,
  whole: wholeNumber,
  flag,
  skip: v.optional(wholeNumber('Leave out this many entries, to see the next page.'), 0),
  dryRun: flag('Validate the request and show the difference, but change nothing.'),
  ifVersion: v.optional(
    wholeNumber('Apply only if this is still the current version; 0 means that none exists yet.'),
  ),
}

/**
 * Declares a GET method that responds with server-sent events, for a module with `isClientApi`. Its
 * handler returns a stream of the events' data, which `response` describes. The handler must limit
 * the number of open streams.
 */
export function eventMethod<Request, Event extends object>(
  options: MethodOptions<Request, Event>,
): Method<Request, ReadableStream<Shown<Event>>> {
  return { ...method(options), streams: 'response' } as never
}

/** The request field that selects a page of changes. */
export const changeCursor = v.optional(
  wholeNumber('List only the changes that are older than the change with this id.'),
)

const nullableValue = v.nullable(v.string())

/**
 * The response of a method that has the option `applies`, and so receives the files of
 * `settee apply`.
 */
export const Applied = v.object({
  version: v.number(),
  changes: v.array(v.object({ key: v.string(), before: nullableValue, after: nullableValue })),
})
/** The old and new value of one key; null means that the key is absent. */
export type KeyChange = ShownBy<typeof Applied>['changes'][number]

/** Formats key changes as the `before` and `after` texts of the change log. */
export function differenceOf(changes: readonly KeyChange[]): Record<'before' | 'after', string> {
  const write = (name: 'before' | 'after'): string =>
    changes.flatMap((one) => (one[name] === null ? [] : `${one.key} = ${one[name]}`)).join('\n')
  return { before: write('before'), after: write('after') }
}

/** Served by every process that has an HTTP port, below `/api/v1/system`. */
export const systemApi = defineContract('settee.System', {
  overview: method({
    http: 'GET /overview',
    role: 'service',
    summary: 'Show the version, listeners, readiness and incident count of the process.',
    request: v.object({
      own: flag(
        'Describe the node that is asked instead of its leader; incidents are not counted.',
      ),
    }),
    response: Overview,
  }),
  incidents: method({
    http: 'GET /incidents',
    summary: 'List the incidents that need an operator, oldest first.',
    request: emptyRequest,
    response: v.array(Incident),
  }),
  find: method({
    http: 'GET /find',
    summary: 'Show the timeline of an id, a business key, an attribute or a name.',
    request: v.object({
      key: v.pipe(
        v.string(),
        v.trim(),
        v.minLength(1),
        v.maxLength(200),
        v.description('An id, a business key such as order-42, NAME=VALUE, or a part of a name.'),
      ),
      skip: v.optional(
        wholeNumber('Leave out this many of the newest entries, to see older ones.'),
      ),
    }),
    response: v.array(TimelineEntry),
  }),
  changes: method({
    http: 'GET /changes',
    role: 'operator',
    summary: 'List the changes that operators have made, newest first.',
    request: v.object({ limit, before: changeCursor }),
    response: v.array(Change),
  }),
  chain: method({
    http: 'GET /chain',
    summary: "Show the head of the change log's hash chain, to keep a copy elsewhere.",
    request: emptyRequest,
    response: Chain,
  }),
  exportChanges: method({
    http: 'GET /chain/export',
    role: 'operator',
    summary: "Export the change log's hash chain, for settee verify FILE.",
    request: emptyRequest,
    response: ChainExport,
  }),
  noteBreak: method({
    http: 'POST /chain/note',
    role: 'admin',
    summary: "Acknowledge a break in the change log's hash chain.",
    request: v.object({ mark: text('The mark of the break, as settee incidents shows it.') }),
    response: Chain,
  }),
})
