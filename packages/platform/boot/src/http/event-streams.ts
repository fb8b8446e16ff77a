/**
 * Server-sent events. A stream follows some addresses of the API, and receives the JSON of each at
 * the start and after every change.
 *
 *     poll every 250 ms ─► new version? ─► read once for all streams ─► JSON changed? ─► streams
 *
 * There are no polls while no stream is open. A slow client skips intermediate values, and a client
 * that stops reading is disconnected. All streams share the bytes of an event, so a slow client
 * costs no extra memory.
 */
import type { ServerResponse } from 'node:http'
import {
  countRange,
  durationRange,
  isSetteeError,
  messageOf,
  numberOptions,
  type Clock,
  type Timer,
} from '@settee/kit/internal'
import { badOption, bootError } from '../errors.ts'

/** Provides the topics that streams follow. */
export interface TopicSource {
  /**
   * Increases whenever the topic may have changed. It must be cheap: it is called four times a
   * second.
   */
  versionOf(topic: string): number
  /**
   * Returns the topic's value as JSON; undefined if the request is refused. Rejects if the value
   * cannot be read, with SETTEE_HTTP_NOT_FOUND if there is none, as for an unknown transaction.
   */
  read(topic: string, isForViewer: boolean): Promise<string | undefined>
}

interface StreamOptions {
  /** Called before each send; false ends the stream. */
  readonly isAllowed?: () => boolean
  /** Whether a topic that cannot be read causes a `failure` event. Clients must ask for it. */
  readonly reportsFailures?: boolean
  /** Viewers get other responses, so they share no topic with other users. */
  readonly isViewer?: boolean
}

export interface EventStreams {
  /**
   * Turns the response into a stream of `topics`, which the caller has validated.
   * @throws SETTEE_HTTP_TOO_MANY_STREAMS; SETTEE_HTTP_UNAVAILABLE after `close`.
   */
  open(response: ServerResponse, topics: ReadonlySet<string>, options?: StreamOptions): void
  /** Ends all streams and opens no more. */
  close(): void
}

export interface EventStreamOptions {
  readonly clock: Clock
  readonly source: TopicSource
  /** Time between polls, in ms. Default 250. */
  readonly pollMs?: number
  /** Maximum number of open streams. Default 100. */
  readonly maxStreams?: number
  /**
   * The number of polls without a change after which a keep-alive comment is sent. Default 40,
   * which is 10 s.
   */
  readonly pollsPerComment?: number
  /**
   * A stream is closed if its send buffer is full in this many consecutive polls. Default 120,
   * which is 30 s.
   */
  readonly maxStalledPolls?: number
}

const numericOptions = {
  pollMs: [250, durationRange],
  maxStreams: [100, countRange],
  pollsPerComment: [40, countRange],
  maxStalledPolls: [120, countRange],
} as const

/** A topic that cannot be read is read again after this many polls. */
const pollsPerRetry = 8

/** The latest response of an API address that at least one stream subscribes to. */
class Topic {
  readonly name: string
  readonly isForViewer: boolean
  event: Buffer | undefined
  /** The event that reports why the latest read failed; undefined if it succeeded. */
  failure: Buffer | undefined
  #text: string | undefined
  #version: number | undefined
  #isReading = false
  #isGone = false
  #failedPolls = 0

  constructor(name: string, isForViewer: boolean) {
    this.name = name
    this.isForViewer = isForViewer
  }

  /** Reads the topic again if its version has changed. Never rejects. */
  async refresh(source: TopicSource): Promise<void> {
    const version = source.versionOf(this.name)
    // A failure may end without a new version, so it is checked again, but not at every poll.
    const isRetryDue = this.failure !== undefined && ++this.#failedPolls % pollsPerRetry === 0
    if ((version === this.#version && !isRetryDue) || this.#isReading) return
    this.#isReading = true
    try {
      const text = await source.read(this.name, this.isForViewer)
      this.failure = undefined
      if (text === undefined || text === this.#text) return
      this.#text = text
      this.event = Buffer.from(`event: ${this.name}\ndata: ${text}\n\n`)
    } catch (error) {
      const isGone = isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')
      const data = JSON.stringify({
        address: this.name,
        message: messageOf(error),
        ...(isGone && { isGone }),
      })
      if (isGone !== this.#isGone) this.failure = undefined
      this.#isGone = isGone
      this.failure ??= Buffer.from(`event: failure\ndata: ${data}\n\n`)
    } finally {
      this.#version = version
      this.#isReading = false
    }
  }
}

interface Stream extends Required<Omit<StreamOptions, 'isViewer'>> {
  readonly response: ServerResponse
  readonly topics: readonly Topic[]
  readonly sent: Map<Topic, Buffer>
  quietPolls: number
  stalledPolls: number
}

const openingComment = Buffer.from(': hello\n\n')
export const keepAliveComment: Buffer = Buffer.from(': still here\n\n')

/** Throws SETTEE_BOOT_BAD_OPTION. */
export function createEventStreams(options: EventStreamOptions): EventStreams {
  const { clock, source } = options
  const { pollMs, maxStreams, pollsPerComment, maxStalledPolls } = numberOptions(
    'streams.',
    options,
    numericOptions,
    badOption,
  )
  const streams = new Set<Stream>()
  const topics = new Map<string, Topic>()
  let timer: Timer | undefined
  let isClosed = false

  function getOrCreateTopic(name: string, isForViewer: boolean): Topic {
    const key = `${isForViewer} ${name}`
    const existingTopic = topics.get(key) ?? new Topic(name, isForViewer)
    topics.set(key, existingTopic)
    return existingTopic
  }

  async function poll(): Promise<void> {
    const subscribedTopics = new Set([...streams].flatMap((stream) => stream.topics))
    for (const [key, topic] of topics) {
      if (!subscribedTopics.has(topic)) topics.delete(key)
    }
    // A topic is not read if all streams that follow it have a full send buffer.
    const writableStreams = [...streams].filter(({ response }) => !response.writableNeedDrain)
    const topicsToRead = new Set(writableStreams.flatMap((stream) => stream.topics))
    await Promise.all([...topicsToRead].map(refresh))
    for (const stream of streams) sendUpdates(stream)
    timer = streams.size > 0 && !isClosed ? clock.after(pollMs, () => void poll()) : undefined
  }

  const refresh = (topic: Topic): Promise<void> => topic.refresh(source)

  function sendUpdates(stream: Stream): void {
    const { response } = stream
    if (!stream.isAllowed()) return void response.destroy()
    if (response.writableNeedDrain) {
      if (++stream.stalledPolls >= maxStalledPolls) response.destroy()
      return
    }
    stream.stalledPolls = 0
    const events = takeNewEvents(stream)
    if (events.length === 0 && ++stream.quietPolls < pollsPerComment) return
    stream.quietPolls = 0
    send(response, events.length === 0 ? [keepAliveComment] : events)
  }

  return {
    open(response, names, { isViewer = false, ...streamOptions } = {}) {
      // If the client disconnected while the topics were validated, the `close` event has already
      // fired, and the stream would never be removed.
      if (response.destroyed) return
      if (isClosed) throw bootError('SETTEE_HTTP_UNAVAILABLE', 'the process is stopping; try again')
      if (streams.size >= maxStreams) {
        throw bootError(
          'SETTEE_HTTP_TOO_MANY_STREAMS',
          `${streams.size} event streams are open, which is the limit; close a console`,
        )
      }
      const subscribedTopics = [...names].map((name) => getOrCreateTopic(name, isViewer))
      const stream = openStream(response, subscribedTopics, streamOptions)
      streams.add(stream)
      response.on('close', () => streams.delete(stream))
      // Send the first events without waiting for the next poll.
      void Promise.all(subscribedTopics.map(refresh)).then(() => {
        if (streams.has(stream)) sendUpdates(stream)
      })
      timer ??= clock.after(pollMs, () => void poll())
    },
    close() {
      isClosed = true
      timer?.cancel()
      for (const { response } of streams) response.end()
      streams.clear()
    },
  }
}

/** Returns the events that the stream has not received yet, and marks them as sent. */
function takeNewEvents({ topics, sent, reportsFailures }: Stream): readonly Buffer[] {
  return topics.flatMap((topic) => {
    const event = (reportsFailures && topic.failure) || topic.event
    if (event === undefined || event === sent.get(topic)) return []
    sent.set(topic, event)
    return event
  })
}

export function beginEventStream(response: ServerResponse): void {
  response.writeHead(200, {
    'content-type': 'text/event-stream; charset=utf-8',
    'cache-control': 'no-store',
    'x-accel-buffering': 'no',
  })
  response.write(openingComment)
}

function openStream(
  response: ServerResponse,
  topics: readonly Topic[],
  { isAllowed = () => true, reportsFailures = false }: StreamOptions,
): Stream {
  beginEventStream(response)
  return {
    response,
    topics,
    isAllowed,
    reportsFailures,
    sent: new Map(),
    quietPolls: 0,
    stalledPolls: 0,
  }
}

/** Sends the events in one write, without copying. */
function send(response: ServerResponse, events: readonly Buffer[]): void {
  response.cork()
  for (const event of events) response.write(event)
  response.uncork()
}
