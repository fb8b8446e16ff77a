/**
 * Server-sent events: each stream follows a few addresses of the API and gets the JSON of each at
 * the start and again when it has changed.
 *
 *     poll, every 250 ms ──► version grown? ──► asked once for all streams ──► other JSON? ──► streams
 *
 * The polls sleep while there are no streams, so a console that nobody watches costs nothing. A
 * reader that does not keep up is sent less, and is let go when it does not read at all. Meanwhile
 * it holds no copy of its own: the bytes of an event are the same for all streams.
 */
import type { ServerResponse } from 'node:http'
import { countRange, durationRange, numberOptions, type Clock, type Timer } from '@settee/kit'
import { badOption, bootError } from '../errors.ts'

/** What streams follow. */
export interface TopicSource {
  /** Grows whenever the answer may be another; cheap, asked four times a second. */
  versionOf(topic: string): number
  /** The answer as JSON; undefined when there is none, as for an unknown transaction. */
  read(topic: string): Promise<string | undefined>
}

export interface EventStreams {
  /**
   * Turns the response into a stream of `topics`, which are checked already.
   * @param isAllowed asked before anything is sent; false ends the stream.
   * @throws SETTEE_HTTP_TOO_MANY_STREAMS; SETTEE_HTTP_UNAVAILABLE when closed.
   */
  open(response: ServerResponse, topics: ReadonlySet<string>, isAllowed?: () => boolean): void
  /** Ends all streams and opens no more. */
  close(): void
}

export interface EventStreamOptions {
  readonly clock: Clock
  readonly source: TopicSource
  /** Time between polls, in ms. Default 250. */
  readonly pollMs?: number
  /** Streams at once. Default 100. */
  readonly maxStreams?: number
  /** Polls without news after which a comment is sent: a sign of life. Default 40, of 10 s. */
  readonly pollsPerComment?: number
  /** Polls at which a stream could not be sent to until it is let go. Default 120, of 30 s. */
  readonly maxStalledPolls?: number
}

const numbers = {
  pollMs: [250, durationRange],
  maxStreams: [100, countRange],
  pollsPerComment: [40, countRange],
  maxStalledPolls: [120, countRange],
} as const

/** The newest answer of an address that somebody follows. */
class Topic {
  readonly name: string
  event: Buffer | undefined
  #text: string | undefined
  #version: number | undefined
  #isReading = false

  constructor(name: string) {
    this.name = name
  }

  /** Asks again when the version has grown. */
  async refresh(source: TopicSource): Promise<void> {
    const version = source.versionOf(this.name)
    if (version === this.#version || this.#isReading) return
    this.#isReading = true
    try {
      const text = await source.read(this.name)
      this.#version = version
      if (text === undefined || text === this.#text) return
      this.#text = text
      this.event = Buffer.from(`event: ${this.name}\ndata: ${text}\n\n`)
    } finally {
      this.#isReading = false
    }
  }
}

interface Stream {
  readonly response: ServerResponse
  readonly topics: readonly Topic[]
  readonly isAllowed: () => boolean
  readonly sent: Map<Topic, Buffer>
  quietPolls: number
  stalledPolls: number
}

const hello = Buffer.from(': hello\n\n')
const stillHere = Buffer.from(': still here\n\n')

/** Throws SETTEE_BOOT_BAD_OPTION. */
export function createEventStreams(options: EventStreamOptions): EventStreams {
  const { clock, source } = options
  const { pollMs, maxStreams, pollsPerComment, maxStalledPolls } = numberOptions(
    'streams.',
    options,
    numbers,
    badOption,
  )
  const streams = new Set<Stream>()
  const topics = new Map<string, Topic>()
  let timer: Timer | undefined
  let isClosed = false

  function topicOf(name: string): Topic {
    const known = topics.get(name) ?? new Topic(name)
    topics.set(name, known)
    return known
  }

  async function poll(): Promise<void> {
    const followed = new Set([...streams].flatMap((stream) => stream.topics))
    for (const topic of topics.values()) {
      if (!followed.has(topic)) topics.delete(topic.name)
    }
    // Nothing is asked for those alone who do not read.
    const reading = [...streams].filter(({ response }) => !response.writableNeedDrain)
    const wanted = new Set(reading.flatMap((stream) => stream.topics))
    await Promise.all([...wanted].map(refresh))
    for (const stream of streams) visit(stream)
    timer = streams.size > 0 && !isClosed ? clock.after(pollMs, () => void poll()) : undefined
  }

  /** A topic that cannot be read keeps its last answer; asking for it says what is wrong. */
  const refresh = (topic: Topic): Promise<void> => topic.refresh(source).catch(() => {})

  function visit(stream: Stream): void {
    const { response, sent } = stream
    if (!stream.isAllowed()) return void response.destroy()
    if (response.writableNeedDrain) {
      if (++stream.stalledPolls >= maxStalledPolls) response.destroy()
      return
    }
    stream.stalledPolls = 0
    const unsent = stream.topics.filter((topic) => sent.get(topic) !== topic.event)
    for (const topic of unsent) sent.set(topic, topic.event!)
    if (unsent.length === 0 && ++stream.quietPolls < pollsPerComment) return
    stream.quietPolls = 0
    send(response, unsent.length === 0 ? [stillHere] : unsent.map(({ event }) => event!))
  }

  return {
    open(response, names, isAllowed = () => true) {
      // Whoever has left while the topics were checked says so only once.
      if (response.destroyed) return
      if (isClosed) throw bootError('SETTEE_HTTP_UNAVAILABLE', 'the process is stopping; try again')
      if (streams.size >= maxStreams) {
        throw bootError(
          'SETTEE_HTTP_TOO_MANY_STREAMS',
          `${streams.size} event streams are open, which is the limit; close a console`,
        )
      }
      const followed = [...names].map(topicOf)
      const stream = openStream(response, followed, isAllowed)
      streams.add(stream)
      response.on('close', () => streams.delete(stream))
      // Its first events do not wait for the next poll.
      void Promise.all(followed.map(refresh)).then(() => {
        if (streams.has(stream)) visit(stream)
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

function openStream(
  response: ServerResponse,
  topics: readonly Topic[],
  isAllowed: () => boolean,
): Stream {
  response.writeHead(200, {
    'content-type': 'text/event-stream; charset=utf-8',
    'cache-control': 'no-store',
    'x-accel-buffering': 'no',
  })
  response.write(hello)
  return { response, topics, isAllowed, sent: new Map(), quietPolls: 0, stalledPolls: 0 }
}

/** One packet for all events; the bytes are not copied. */
function send(response: ServerResponse, events: readonly Buffer[]): void {
  response.cork()
  for (const event of events) response.write(event)
  response.uncork()
}
