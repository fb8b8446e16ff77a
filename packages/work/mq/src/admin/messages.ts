/** Reads messages for the admin API, without consuming them or evicting pages from the cache. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createGunzip } from 'node:zlib'
import { isDuration, messageOf, parseDuration, readTrace, oneLine } from '@settee/kit/internal'
import type { GroupDelivery, MessageDetail, MessageList, MessageView } from '../api.ts'
import type { Entry } from '../core/entry.ts'
import type { Step } from '../core/history.ts'
import { selects } from '../core/selection.ts'
import type { Subscription } from '../core/subscription.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt, queueAt, type Page } from '../core/topic-index.ts'
import { badOption } from '../errors.ts'
import { compressionOf, decompress } from '../protocol/compression.ts'
import { blankEnvelope, maxBodyBytes, type Envelope } from '../protocol/message.ts'
import type { Broker } from '../server/broker.ts'
import type { Store } from '../server/store.ts'
import { offsetAtTime } from '../server/topic-reader.ts'
import { awaitsNewCode } from '../server/unknown-bodies.ts'

/** The location of a message. */
export type MessageLocation = Pick<MessageView, 'topic' | 'state' | 'offset' | 'at'>

/**
 * The maximum bytes that are read and decompressed for one response. The message that exceeds this
 * limit is the last one in the response.
 */
const maxResponseBytes = 4 * 2 ** 20
const maxGroups = 100
const maxSteps = 100

/** Converts a position (`10m`, a timestamp, `@12`, `start` or `end`) to an offset. */
export async function offsetOf(store: Store, topic: Topic, position: string): Promise<number> {
  if (position === 'end') return topic.end
  if (/^@\d{1,15}$/.test(position)) return Number(position.slice(1))
  return offsetAtTime(store, topic, parseTime(position, store.clock.now()))
}

/** Reads an age or a time with its zone. Returns NaN for any other text. */
export function readTime(text: string, now: number): number {
  if (isDuration(text)) return now - parseDuration('the time', text)
  return /^\d{4}-.+T.+(Z|[+-]\d\d:\d\d)$/.test(text) ? Date.parse(text) : NaN
}

function parseTime(position: string, now: number): number {
  if (position === 'start') return 0
  const at = readTime(position, now)
  if (!Number.isNaN(at)) return at
  throw badOption(
    `${JSON.stringify(position)} is not a valid position in a topic; use 10m for ten minutes ago, ` +
      '2027-01-04T08:00+08:00, @12 for an offset, start or end',
  )
}

/** Lists messages, oldest first. Without `from`, lists the newest `limit` messages. */
export async function listMessages(
  store: Store,
  topic: Topic,
  from: number | undefined,
  { limit, bodyBytes }: { readonly limit: number; readonly bodyBytes: number },
): Promise<MessageList> {
  const { id: topicId, end } = topic
  if (from === undefined) {
    const newestOffsets = Array.from({ length: Math.min(limit, end) }, (_none, i) => end - 1 - i)
    const items = (await readAt(store, topic, newestOffsets, bodyBytes)).toReversed()
    return { topicId, next: end, end, goneCount: 0, items }
  }
  const offsets = { [Symbol.iterator]: () => offsetsIn(topic, from, end) }
  const items = await readAt(store, topic, offsets, bodyBytes, limit)
  const next = items.length === 0 ? end : items.at(-1)!.offset! + 1
  return { topicId, next, end, goneCount: Math.max(next - from - items.length, 0), items }
}

function* offsetsIn(topic: Topic, from: number, end: number): Generator<number> {
  for (let page = topic.pageFrom(from); page; page = topic.pageFrom(topic.endOf(page))) {
    for (let offset = Math.max(from, page.offset); offset < topic.endOf(page); offset++) {
      if (offset >= end) return
      yield offset
    }
  }
}

/**
 * Reads the messages at `offsets`. Each offset must exist in the topic, and `offsets` must be
 * iterable more than once. Omits messages that retention has removed, but includes unreadable
 * messages. Stops early at {@link maxResponseBytes}.
 */
export async function readAt(
  store: Store,
  topic: Topic,
  offsets: Iterable<number>,
  bodyBytes: number,
  limit = Infinity,
): Promise<MessageView[]> {
  await store.durable()
  const { firstSegment } = store.state
  const locatedEntries = await locate(store, topic, offsets, limit)
  const places = locatedEntries.flatMap(({ entry }) => (entry instanceof Error ? [] : entry))
  const contents = (await store.read(places)).values()
  const views: MessageView[] = []
  let length = 0
  for (const { offset, at, entry } of locatedEntries) {
    const content = entry instanceof Error ? entry : contents.next().value!
    const location = { topic: topic.name, state: 'stored', offset, at } as const
    // Retention may have moved the message after its page was read.
    const isStale = content instanceof Error && firstSegment !== store.state.firstSegment
    const [view] = isStale
      ? await readAt(store, topic, [offset], bodyBytes)
      : [await viewOf(location, content, bodyBytes)]
    if (view === undefined) continue
    views.push(view)
    length += view.body.length
    if (length >= maxResponseBytes) break
  }
  // If all located messages were removed in the meantime, continue with the offsets after them.
  const wereAllRemoved = views.length === 0 && locatedEntries.length > 0
  return wereAllRemoved ? readAt(store, topic, offsets, bodyBytes, limit) : views
}

async function locate(store: Store, topic: Topic, offsets: Iterable<number>, limit: number) {
  const { firstSegment } = store.state
  const locatedEntries: { offset: number; at: number; entry: Entry | Error }[] = []
  const pages = new Map<Page, Page | Error | undefined>()
  let sizeBytes = 0
  for (const offset of offsets) {
    const page = topic.pageOf(offset)
    if (page === undefined) continue
    if (!pages.has(page)) pages.set(page, await store.peek(page).catch((error: Error) => error))
    const loadedPage = pages.get(page)
    const entry =
      loadedPage instanceof Error ? loadedPage : loadedPage && entryAt(loadedPage, offset)
    if (entry instanceof Error) locatedEntries.push({ offset, at: page.newestAt, entry })
    else if (entry !== undefined && entry.segment >= firstSegment) {
      locatedEntries.push({ offset, at: entry.at, entry })
      sizeBytes += entry.sizeBytes
    }
    if (locatedEntries.length === limit || sizeBytes >= maxResponseBytes) break
  }
  return locatedEntries
}

/** Reads the message that an index entry points to. The message must already be on disk. */
export async function readMessage(
  store: Store,
  location: Omit<MessageLocation, 'at'>,
  entry: Entry,
  bodyBytes: number,
): Promise<MessageView> {
  const [content] = await store.read([entry])
  return viewOf({ ...location, at: entry.at }, content!, bodyBytes)
}

async function viewOf(
  location: MessageLocation,
  content: { readonly message: Envelope } | Error,
  bodyBytes: number,
): Promise<MessageView> {
  const message = content instanceof Error ? blankEnvelope : content.message
  const { topic: _topic, deliverAt: _at, delayMs: _ms, trace, body, ...fields } = message
  const headers = Object.fromEntries(trace.map(({ name, value }) => [name, value]))
  let problem = content instanceof Error ? messageOf(content) : ''
  let bytes = body
  try {
    if (fields.isGzip && bodyBytes > 0) bytes = await decompressPrefix(body, bodyBytes)
  } catch (error) {
    problem = `the body is not valid ${compressionOf(body)}: ${messageOf(error)}`
  }
  const traceId = readTrace(headers).span?.traceId ?? ''
  const displayedBody = formatBody(bytes, bodyBytes)
  return { ...location, ...fields, traceId, sizeBytes: body.length, ...displayedBody, problem }
}

/** Decompresses the start of a body; the result is only slightly longer than `maxBytes`. */
async function decompressPrefix(body: Uint8Array, maxBytes: number): Promise<Uint8Array> {
  if (compressionOf(body) !== 'gzip')
    return Buffer.from(decompress(body, maxBodyBytes).subarray(0, maxBytes + 1))
  const chunks: Buffer[] = []
  let sizeBytes = 0
  for await (const chunk of createGunzip().end(body) as AsyncIterable<Buffer>) {
    chunks.push(chunk)
    sizeBytes += chunk.length
    if (sizeBytes > maxBytes) break
  }
  return Buffer.concat(chunks)
}

function formatBody(
  fullBody: Uint8Array,
  maxBytes: number,
): Pick<MessageView, 'body' | 'encoding' | 'isCut'> {
  const bytes = fullBody.subarray(0, maxBytes)
  const isCut = fullBody.length > maxBytes
  try {
    // In stream mode the decoder omits a character that the truncation has split.
    const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
    const body = utf8.decode(bytes, { stream: isCut })
    if (!/[^\P{Cc}\t\n\r]/u.test(body)) return { body, encoding: 'text', isCut }
  } catch {
    // Not UTF-8: fall through to hex.
  }
  return { body: Buffer.from(bytes).toString('hex'), encoding: 'hex', isCut }
}

export async function detailOf(
  broker: Pick<Broker, 'store' | 'findNotes'>,
  message: MessageView,
  skip = 0,
): Promise<MessageDetail> {
  const { store } = broker
  const subscriptions = [...(store.state.topics.get(message.topic)?.subscriptions.values() ?? [])]
  const groups: GroupDelivery[] = []
  const shown = message.offset === null ? [] : subscriptions.slice(skip, skip + maxGroups)
  for (const subscription of shown) {
    // Yield to the event loop, because the lookup for each group scans the whole history.
    await nextTurn()
    const finishedEnd = await findFinishedEnd(store, subscription, message.offset!)
    const task = subscription.taskAt(message.offset!)
    const notes = task && broker.findNotes(subscription, task.offset)
    const hasProgress = notes !== undefined && notes.total > 0 && notes.attempt === task!.attempt
    groups.push({
      ...deliveryOf(store, subscription, message, finishedEnd),
      ...(awaitsNewCode(task) && { awaitsNewCode: true }),
      ...(hasProgress && { progress: { done: notes.done, total: notes.total } }),
      ...(notes && { lines: [...notes.lines] }),
    })
  }
  return { ...message, groupCount: subscriptions.length, groups }
}

/** The offset before which the messages of this message's queue are finished or have a task. */
async function findFinishedEnd(
  store: Store,
  subscription: Subscription,
  offset: number,
): Promise<number> {
  const page = subscription.progress && subscription.topic.pageOf(offset)
  const loadedPage = page && (await store.peek(page).catch(() => undefined))
  return loadedPage
    ? subscription.finishedEndOf(queueAt(subscription.topic, loadedPage, offset))
    : subscription.cursor
}

function deliveryOf(
  { state, steadyMs }: Store,
  subscription: Subscription,
  message: MessageView,
  finishedEnd: number,
): GroupDelivery {
  const task = subscription.taskAt(message.offset!)
  const steps = state.history.stepsOf(subscription.id, message.offset!)
  const mayLackSteps = message.at <= state.history.forgottenUntil || steps.length > maxSteps
  const hasDeadline = task?.phase === 'leased' || task?.phase === 'waiting'
  const status = statusOf(subscription, message, steps.at(-1)?.kind, mayLackSteps, finishedEnd)
  return {
    group: subscription.group,
    status,
    attempt: task?.attempt ?? 0,
    reason: oneLine(task?.reason ?? ''),
    leftMs: hasDeadline ? Math.max(task.dueMs - steadyMs, 0) : 0,
    steps: steps.slice(-maxSteps).map((step) => ({ ...step, note: oneLine(step.note) })),
    mayLackSteps,
  }
}

/**
 * The cursor also moves past messages that the group never handled, so only a step in the history
 * proves that a message was acknowledged.
 */
function statusOf(
  subscription: Subscription,
  message: MessageView,
  lastStepKind: Step['kind'] | undefined,
  mayLackSteps: boolean,
  finishedEnd: number,
): GroupDelivery['status'] {
  const { offset, id } = message
  const phase = subscription.taskAt(offset!)?.phase ?? 'done'
  if (phase !== 'done') return phase === 'waiting' ? 'retrying' : phase
  // An unreadable message has an empty id and an unknown tag.
  const matchesFilter =
    id === '' || selects(subscription.policy, { ...message, trace: [] }, subscription.isByValue)
  if (offset! >= finishedEnd) return matchesFilter ? 'ready' : 'filtered'
  if (
    lastStepKind === 'acknowledged' ||
    lastStepKind === 'discarded' ||
    lastStepKind === 'forwarded'
  )
    return lastStepKind
  if (lastStepKind !== undefined) return 'skipped'
  if (mayLackSteps) return 'forgotten'
  return matchesFilter ? 'skipped' : 'filtered'
}
