/** The fixture of a scenario: its own topic and groups, and applications that stop when it ends. */
import assert from 'node:assert/strict'
import { createApp, defineModule, type Module, type RunningApp } from '@settee/boot'
import { messageOf, sleep, type Clock, type Logger } from '@settee/kit'
import { queueSettings } from '@settee/rocketmq/internal/client'
import { transactions } from '@settee/tx'
import { consume, producer, topic } from '../../src/index.ts'
import type {
  ConsumeOptions,
  Handler,
  Message,
  Producer,
  SendOptions,
  Sent,
  Topic,
} from '../../src/index.ts'

/** A queue under test. */
export interface QueueUnderTest {
  /** The flags with which applications find the queue. */
  readonly argv: readonly string[]
  readonly clock: Clock
  /** Creates topics and groups, for a queue that does not create them automatically. */
  addTopic?(name: string, type: string): Promise<unknown>
  addGroup?(name: string, type: string, maxRetries?: number): Promise<unknown>
}

export interface Scenario {
  readonly name: string
  /** The RocketMQ type of its topic and groups. Default NORMAL. */
  readonly type?: 'FIFO' | 'DELAY' | 'MIXED'
  readonly play: (fixture: ScenarioFixture) => Promise<void>
}

/** What a consumer's handler was called with, in that order. */
export interface Inbox {
  readonly bodies: unknown[]
  readonly messages: Message[]
  readonly app: RunningApp
  /** Waits for this many calls, and fails if another call follows soon. */
  gets(count: number): Promise<unknown[]>
}

const waitLimitMs = 90_000
/**
 * How long to wait for a message that must not arrive. RocketMQ's timers have a resolution of
 * seconds.
 */
const quietMs = 3000
let count = 0

export class ScenarioFixture implements AsyncDisposable {
  /** The name of its topic and applications, and therefore of its first group. */
  readonly name = `scenario-${process.pid}-${++count}`
  readonly topic: Topic<unknown> = topic(this.name)
  readonly warnings: string[] = []
  readonly queueUnderTest: QueueUnderTest
  producer!: Producer
  tx!: ReturnType<typeof transactions>
  readonly #apps: RunningApp[] = []

  private constructor(queueUnderTest: QueueUnderTest) {
    this.queueUnderTest = queueUnderTest
  }

  static async open(
    { type }: Pick<Scenario, 'type'>,
    queueUnderTest: QueueUnderTest,
  ): Promise<ScenarioFixture> {
    const fixture = new ScenarioFixture(queueUnderTest)
    await queueUnderTest.addTopic?.(fixture.name, type ?? 'NORMAL')
    await queueUnderTest.addGroup?.(fixture.name, type ?? 'NORMAL')
    const { context: ctx } = await fixture.start()
    fixture.producer = producer(ctx)
    fixture.tx = transactions(ctx)
    return fixture
  }

  send(body: unknown, options?: SendOptions): Promise<Sent> {
    return this.producer.send(this.topic, body, options)
  }

  /**
   * Starts an application and records its warnings. `flags` replace those of the queue under test.
   */
  async start(flags: readonly string[] = [], module?: Module): Promise<RunningApp> {
    const warn = (entry: unknown): void => void this.warnings.push(messageOf(entry))
    const log: Logger = { debug() {}, info() {}, warn, error: warn, component: () => log }
    const app = createApp({ name: this.name })
      .use(defineModule({ name: 'log', summary: 'Keeps warnings.', create: () => ({ log }) }))
      .use(queueSettings)
    if (module !== undefined) app.use(module)
    const byName = new Map(
      [...this.queueUnderTest.argv, ...flags].map((flag) => [flag.split('=')[0], flag]),
    )
    const running = await app.start({
      argv: [...byName.values()],
      clock: this.queueUnderTest.clock,
    })
    this.#apps.push(running)
    return running
  }

  async consume(
    options: ConsumeOptions & { of?: Topic<unknown>; flags?: string[] } = {},
    handler?: Handler<unknown>,
  ): Promise<Inbox> {
    const { of = this.topic, flags, ...rest } = options
    const bodies: unknown[] = []
    const messages: Message[] = []
    const note: Handler<unknown> = (body, message) => {
      bodies.push(body)
      messages.push(message)
      return handler?.(body, message)
    }
    const gets = async (wanted: number): Promise<unknown[]> => {
      await this.until(() => bodies.length >= wanted)
      await this.sleep(quietMs)
      assert.equal(bodies.length, wanted, [`more than ${wanted}`, ...this.warnings].join('\n'))
      return bodies
    }
    return { bodies, messages, gets, app: await this.start(flags, consume(of, note, rest)) }
  }

  async until(isDone: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.now() + waitLimitMs
    while (!(await isDone())) {
      if (this.now() > endMs) assert.fail(`never ${String(isDone)}\n${this.warnings.join('\n')}`)
      await this.sleep(100)
    }
  }

  /** Waits for it. */
  async warning(pattern: RegExp): Promise<string> {
    await this.until(() => this.warnings.some((one) => pattern.test(one)))
    return this.warnings.find((one) => pattern.test(one))!
  }

  now(): number {
    return this.queueUnderTest.clock.now()
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms, this.queueUnderTest.clock)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#apps.splice(0).map((app) => app.stop()))
  }
}
