/** What a scenario can do with any client on either server. Each has its own topic and group. */
import type { JavaProgram } from '@settee/interop/java'
import { until } from '@settee/test-support/until'
import {
  Consumer,
  Producer,
  scenarioLimitMs,
  type ConsumerOptions,
  type ProducerOptions,
} from './clients.ts'
import type { Feature } from './peers.ts'

export interface Server {
  readonly name: 'Settee' | 'RocketMQ'
  /** The address of the name server. */
  readonly address: string
  readonly accessKey: string
  readonly secret: string
  /** Creates a topic, if the server does not create it when a consumer asks for it. */
  addTopic(name: string): Promise<unknown>
  lagOf(topic: string, group: string): Promise<number>
}

export interface Scenario<Kind extends Server = Server> {
  readonly name: string
  /** Only clients with this feature run it. */
  readonly feature?: Feature | undefined
  /** Whether `--short` leaves it out, because it waits for a long timer or repeats another. */
  readonly isLong?: boolean
  play(fixture: Fixture<Kind>): Promise<void>
}

/** How often a Java client refreshes its routes, sends a heartbeat and commits its offsets. */
const intervalMs = 2000

let lastFixtureId = 0

export class Fixture<Kind extends Server = Server> implements AsyncDisposable {
  readonly topic = `orders-${++lastFixtureId}`
  readonly group = `shipping-${lastFixtureId}`
  readonly server: Kind
  readonly #program: JavaProgram
  readonly #stack = new AsyncDisposableStack()

  constructor(program: JavaProgram, server: Kind) {
    this.#program = program
    this.server = server
  }

  startProducer(options: ProducerOptions = {}): Promise<Producer> {
    const producer = new Producer(this.#program, this.topic)
    return this.#start(producer, 'producer', { group: `${this.group}-producers`, ...options })
  }

  startPushConsumer(options: ConsumerOptions = {}): Promise<Consumer> {
    return this.#start(new Consumer(this.#program), 'push', options)
  }

  startPullConsumer(options: ConsumerOptions = {}): Promise<Consumer> {
    return this.#start(new Consumer(this.#program), 'pull', options)
  }

  /** Waits until the server reports this lag for the scenario's group. */
  async waitForLag(lag: number): Promise<void> {
    await this.until(`a lag of ${lag}`, async () => {
      return (await this.server.lagOf(this.topic, this.group)) === lag
    })
  }

  async until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    await until(isDone, { what, timeoutMs: scenarioLimitMs, intervalMs: 500 })
  }

  /** Runs `action` when the scenario has ended. */
  defer(action: () => Promise<void>): void {
    this.#stack.defer(action)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync()
  }

  async #start<Client extends Producer | Consumer>(
    client: Client,
    op: string,
    options: object,
  ): Promise<Client> {
    const { address, accessKey, secret } = this.server
    const defaults = { address, accessKey, secret, topics: [this.topic], group: this.group }
    await client.ask(op, { ...defaults, intervalMs, ...options })
    return this.#stack.adopt(client, () => client.close())
  }
}
