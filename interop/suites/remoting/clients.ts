/** Controls producers and consumers in the process of a peer. */
import { JavaError, type JavaProgram } from '@settee/interop/java'
import { sleep } from '@settee/kit'

export interface ClientOptions {
  readonly address?: string
  readonly group?: string
  /** null sends no signature. */
  readonly accessKey?: string | null
  readonly secret?: string
  readonly isTls?: boolean
  readonly namespace?: string
  /** Turns on the client's own message trace. */
  readonly isTraced?: boolean
}

export interface ProducerOptions extends ClientOptions {
  readonly compression?: 'ZLIB' | 'LZ4' | 'ZSTD'
  /** Responds to every transaction check with "unknown". */
  readonly isUndecided?: boolean
}

export interface ConsumerOptions extends ClientOptions {
  readonly topics?: readonly string[]
  readonly tags?: string
  readonly sql?: string
  /** Where a new group starts: `first`, which is the default, `last`, or a time as yyyyMMddHHmmss. */
  readonly from?: string
  readonly isOrderly?: boolean
  readonly isBroadcast?: boolean
  /** A pull consumer takes all queues, instead of its share. */
  readonly isAssigned?: boolean
  readonly maxRetries?: number
  /** The delay level that the listener chooses for a retry. Default: the server chooses. */
  readonly retryLevel?: number
  /** Ignores the properties `fails` and `holds`. */
  readonly neverFails?: boolean
}

export interface TestMessage {
  readonly topic?: string
  readonly body: string
  /** Repeats the body this many times. */
  readonly repeat?: number
  readonly tag?: string
  readonly keys?: readonly string[]
  readonly flag?: number
  /**
   * A listener fails the first `fails` attempts, and with `holds` waits for `release`. The local
   * transaction ends with `outcome`, and a check with `checked`: `commit`, `rollback` or neither.
   */
  readonly properties?: Readonly<Record<string, string>>
  readonly shardingKey?: string
  readonly delayLevel?: number
  readonly deliverAt?: number
  readonly delayMs?: number
}

export interface Receipt {
  readonly status: string
  /** For a batch, the ids with commas between them. */
  readonly id: string
  readonly queueId: number
  readonly offset: number
  /** Only for a message with a timer, from Java 5. */
  readonly recallHandle?: string
}

export interface Received
  extends
    Record<'id' | 'topic' | 'body' | 'tag' | 'keys', string>,
    Record<'flag' | 'queueId' | 'offset' | 'retryCount', number>,
    Record<'bornAt' | 'storedAt' | 'receivedAt', number> {
  /** RocketMQ's own properties are in the same list as the user's. */
  readonly properties: Readonly<Record<string, string>>
}

/** The time limit of a scenario. The Go client refreshes its routes only every 30 s. */
export const scenarioLimitMs = 240_000

/** The clients wait only a few seconds for a route or an offset, whatever their options are. A busy machine needs more. */
const lateLookUp = /No route info|route info not found|Can not find Message Queue|Invoke Broker\[/
const lookUpLimitMs = 120_000
const lookUpPauseMs = 200

let lastClientId = 0

class Client {
  readonly #name = `client${++lastClientId}`
  readonly #program: JavaProgram
  #closed: Promise<void> | undefined

  constructor(program: JavaProgram) {
    this.#program = program
  }

  get isClosed(): boolean {
    return this.#closed !== undefined
  }

  /** Repeats a request that has failed for lack of a route or an offset, and so has had no effect. */
  async ask<Answer = void>(op: string, parameters: object = {}): Promise<Answer> {
    for (const endMs = Date.now() + lookUpLimitMs; ; await sleep(lookUpPauseMs)) {
      try {
        return await this.askOnce<Answer>(op, parameters)
      } catch (error) {
        if (!(error instanceof JavaError && lateLookUp.test(error.chain)) || Date.now() > endMs)
          throw error
      }
    }
  }

  async askOnce<Answer = void>(op: string, parameters: object = {}): Promise<Answer> {
    const request = { name: this.#name, ...parameters }
    return (await this.#program.request(op, request, scenarioLimitMs)) as Answer
  }

  close(): Promise<void> {
    return (this.#closed ??= this.ask('close'))
  }
}

export class Producer extends Client {
  readonly #topic: string

  constructor(program: JavaProgram, defaultTopic: string) {
    super(program)
    this.#topic = defaultTopic
  }

  /** A one-way send has an empty receipt. `twice` sends the same object of Java again. */
  send(
    message: TestMessage,
    mode: 'sync' | 'async' | 'oneWay' | 'transaction' | 'twice' = 'sync',
  ): Promise<Receipt> {
    return this.#send([message], { mode })
  }

  sendBatch(messages: readonly TestMessage[]): Promise<Receipt> {
    return this.#send(messages, { mode: 'batch' })
  }

  /** Sends one message at a time, with a selector that takes `queue` modulo the number of queues. */
  async sendToQueue(queue: number, messages: readonly TestMessage[]): Promise<Receipt[]> {
    const receipts: Receipt[] = []
    for (const message of messages)
      receipts.push(await this.#send([message], { mode: 'selector', queue }))
    return receipts
  }

  #send(messages: readonly TestMessage[], options: object): Promise<Receipt> {
    const addressed = messages.map((message) => ({ topic: this.#topic, ...message }))
    return this.ask('send', { messages: addressed, ...options })
  }
}

export class Consumer extends Client {
  /** All messages that have been taken from the peer, in the order of their arrival. */
  readonly messages: Received[] = []

  /** Waits up to a second for messages, and adds them to {@link messages}. */
  async take(): Promise<void> {
    if (this.isClosed) throw new Error(`closed after [${bodiesOf(this.messages).join()}]`)
    this.messages.push(...(await this.ask<{ messages: Received[] }>('take')).messages)
  }

  /** Waits until `count` messages have arrived in all, and returns all messages. */
  async waitFor(count: number): Promise<Received[]> {
    while (this.messages.length < count) await this.take()
    return this.messages
  }

  /** Waits until each of the bodies has arrived, and returns all messages. */
  async waitForBodies(bodies: readonly string[]): Promise<Received[]> {
    while (!new Set(bodiesOf(this.messages)).isSupersetOf(new Set(bodies))) await this.take()
    return this.messages
  }

  /** Waits for `count` different attempts, and returns all as {@link attemptsOf} does. */
  async waitForAttempts(count: number): Promise<string[]> {
    while (attemptsOf(this.messages).length < count) await this.take()
    return attemptsOf(this.messages)
  }

  /** Forgets the messages so far, and moves a pull consumer within one queue. */
  seek(queueId: number, to: 'first' | 'end' | 'offset' | 'time', at = 0): Promise<void> {
    this.messages.length = 0
    return this.ask('seek', { queueId, to, at })
  }
}

export function bodiesOf(messages: readonly Pick<Received, 'body'>[]): string[] {
  return messages.map(({ body }) => body)
}

/** `BODY#RETRIES` of each, without repetitions: a client repeats a send-back that is confirmed late. */
export function attemptsOf(messages: readonly Received[]): string[] {
  return [...new Set(messages.map(({ body, retryCount }) => `${body}#${retryCount}`))]
}

/** Messages with the bodies PREFIX0, PREFIX1 and so on. */
export function numbered(count: number, prefix = ''): TestMessage[] {
  return Array.from({ length: count }, (_, i) => ({ body: `${prefix}${i}` }))
}
