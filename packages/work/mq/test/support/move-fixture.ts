/** Admin calls, load and an audit for the tests that lose or move the queue's store. */
import assert from 'node:assert/strict'
import type { RunningApp } from '@settee/boot'
import { sleep } from '@settee/kit'
import { until } from '@settee/test-support/until'
import type { MessageList } from '../../src/api.ts'
import { mq } from '../../src/module.ts'
import { ack, type Delivery, type Engine } from '../../src/protocol/engine.ts'
import { blankEnvelope } from '../../src/protocol/message.ts'
import { receiveSome } from './nodes.ts'

export async function ask<Answer>(node: RunningApp, method: string, request = {}): Promise<Answer> {
  const { handlers } = node.context.modules.find(({ module }) => module === mq)!.instance
  const handle = handlers![method] as (request: object, call: object) => Promise<Answer>
  return handle({ topic: 'orders', ...request }, { by: 'ada', describe() {} })
}

export async function bodiesOf(node: RunningApp): Promise<string[]> {
  const { items } = await ask<MessageList>(node, 'messages', { limit: 9, bodyBytes: 99 })
  return items.map(({ body }) => body)
}

const topic = 'load'

/** Sends and consumes until it is disposed. */
export class Load {
  readonly #engine: Engine
  readonly #confirmed = new Set<string>()
  readonly #finished = new Set<string>()
  readonly #repeated: string[] = []
  readonly #loops: Promise<void>[]
  #isStopped = false

  constructor(engine: Engine) {
    this.#engine = engine
    this.#loops = [this.#consume(), ...['a', 'b', 'c'].map((name) => this.#produce(name))]
  }

  /** Fills a segment for each 32 MiB. */
  async sendMebibytes(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.#send(`large-${i}`, 2 ** 20)
  }

  async makesProgress(): Promise<void> {
    const [sentCount, finishedCount] = [this.#confirmed.size + 20, this.#finished.size + 20]
    await until(() => this.#confirmed.size >= sentCount && this.#finished.size >= finishedCount)
  }

  /** Each confirmed message is stored once, and no acknowledged one was delivered again. */
  async audit(): Promise<void> {
    await this.makesProgress()
    this.#isStopped = true
    await Promise.all(this.#loops)
    const offsets = new Map<string, number>()
    await until(async () => {
      const deliveries = await receiveSome(this.#engine, topic, 'audit')
      for (const { offset, message } of deliveries) {
        assert.equal(offsets.get(message.id) ?? offset, offset)
        assert.ok(Buffer.alloc(message.body.length, message.id).equals(message.body))
        offsets.set(message.id, offset)
      }
      await Promise.all(deliveries.map((one) => this.#engine.settle('audit', one, ack)))
      return this.#confirmed.isSubsetOf(offsets)
    })
    assert.deepEqual(this.#repeated, [])
  }

  [Symbol.dispose](): void {
    this.#isStopped = true
  }

  async #send(id: string, sizeBytes: number): Promise<void> {
    await this.#engine.send({ ...blankEnvelope, topic, id, body: Buffer.alloc(sizeBytes, id) })
    this.#confirmed.add(id)
  }

  /** The client's own retries must outlast a move, so a failed send fails the test. */
  async #produce(name: string): Promise<void> {
    for (let i = 0; !this.#isStopped; await sleep(20)) await this.#send(`${name}-${i++}`, 2000)
  }

  async #consume(): Promise<void> {
    const finish = async (delivery: Delivery): Promise<void> => {
      const { id } = delivery.message
      if (this.#finished.has(id)) this.#repeated.push(id)
      await this.#engine.settle('shipping', delivery, ack)
      this.#finished.add(id)
    }
    while (!this.#isStopped)
      await Promise.allSettled((await receiveSome(this.#engine, topic, 'shipping')).map(finish))
  }
}
