/**
 * Publishes the events of a state transaction if and only if it commits. The events first go into
 * the queue as a delayed message, the intent, and the transaction also creates a marker key:
 *
 *     send the intent ─► write the state and the marker ─► publish ─► delete the marker, recall the intent
 *
 * If a runtime fails on the way, the intent arrives at any runtime of the application. That runtime
 * publishes the events if the marker says that the transaction has committed. Otherwise it creates
 * the marker itself, so that a transaction which is still on its way can no longer commit.
 */
import { randomUUID } from 'node:crypto'
import { toQueueName } from '@settee/access/internal'
import { isSetteeError, messageOf, refuseNewerVersion } from '@settee/kit/internal'
import { producer, type Topic } from '@settee/mq/internal'
import { blankEnvelope, checkEnvelope, createRelay } from '@settee/mq/internal/relay'
import type { Relay } from '@settee/mq/internal/relay'
import { stateError, type StateOperation, type StateStore } from '@settee/state/internal'
import type { BlockHost } from '../block-host.ts'
import { describeComponent } from '../config/components.ts'
import type { Component } from '../config/model.ts'
import { badOption } from '../errors.ts'
import { setText, storeEvent, toBuffer } from '../pubsub/cloud-event.ts'
import { toOrderKey } from '../pubsub/publisher.ts'
import type { OutboxEvent } from './events.ts'

export type OutboxStore = Pick<StateStore<Uint8Array>, 'get' | 'transaction'>

/** @format */
interface Intent {
  readonly version: number
  readonly store: string
  readonly marker: string
  /** The name in the queue. */
  readonly topic: string
  readonly messages: readonly {
    readonly id: string
    readonly orderKey: string
    readonly properties: Readonly<Record<string, string>>
    /** In base64. */
    readonly body: string
  }[]
}

const intentVersion = 1
/** The values of a marker, which are JSON. @format */
const committed = Buffer.from('"committed"')
const aborted = Buffer.from('"aborted"')
/** A transaction that has not been written after this time is aborted. */
const intentDelayMs = 5000
/** Far longer than a write can be on its way. */
const abortedTtlMs = 86_400_000
/** About five hours. The intent is then a dead letter, which raises an incident. */
const recoveryOptions = { maxAttempts: 600, backoff: { minMs: 1000, maxMs: 30_000 } }

export class Outbox {
  readonly #runtime: BlockHost
  readonly #findStore: (name: string) => OutboxStore
  /** By the name of the state store. */
  readonly #targets = new Map<string, { readonly pubsubName: string; readonly topic: string }>()
  readonly #intents: Topic<Uint8Array>
  readonly #cleanups = new Set<Promise<unknown>>()
  #recovery: Relay | undefined

  constructor(runtime: BlockHost, findStore: (name: string) => OutboxStore) {
    this.#runtime = runtime
    this.#findStore = findStore
    this.#intents = { name: toQueueName(`settee-outbox|${runtime.appId}`), format: 'bytes' }
    for (const one of runtime.config.components) if (one.kind === 'state') this.#addTarget(one)
  }

  isEnabled(storeName: string): boolean {
    return this.#targets.has(storeName)
  }

  start(): void {
    if (this.#targets.size === 0) return
    const { ctx, appId } = this.#runtime
    const options = { ...recoveryOptions, group: toQueueName(appId) }
    this.#recovery = createRelay(ctx, this.#intents.name, options, ({ bytes }) =>
      this.#recover(JSON.parse(toBuffer(bytes).toString()) as Intent),
    )
    this.#recovery.start()
  }

  async stop(): Promise<void> {
    const { drainTimeoutMs } = this.#runtime.config.limits
    await Promise.all([this.#recovery?.stop(drainTimeoutMs), ...this.#cleanups])
  }

  /** Resolves when the operations are written. The events are then published, or will be. */
  async commit(
    storeName: string,
    operations: readonly StateOperation<Uint8Array>[],
    events: readonly OutboxEvent[],
  ): Promise<void> {
    const { ctx } = this.#runtime
    const { send, recall } = producer(ctx)
    const store = this.#findStore(storeName)
    const intent = this.#createIntent(storeName, events)
    const body = Buffer.from(JSON.stringify(intent))
    const { recallHandle } = await send(this.#intents, body, { delayMs: intentDelayMs })
    const recallIntent = (): Promise<boolean> => recall(this.#intents, recallHandle)
    const marker = { kind: 'set', key: intent.marker, value: committed, createOnly: true } as const
    try {
      await store.transaction([...operations, marker])
    } catch (error) {
      if (!isSetteeError(error, 'SETTEE_STATE_ETAG_MISMATCH')) throw error
      if (!String(error.details['key']).endsWith(intent.marker)) {
        this.#cleanUp(recallIntent())
        throw error
      }
      throw stateError(
        'SETTEE_STATE_UNAVAILABLE',
        `the transaction took more than ${intentDelayMs} ms, so its outbox has aborted it; nothing was written`,
      )
    }
    try {
      await this.#publish(intent)
      this.#cleanUp(store.transaction([{ kind: 'delete', key: intent.marker }]).then(recallIntent))
    } catch (error) {
      ctx.log.warn(`the outbox of "${storeName}" will publish an event later: ${messageOf(error)}`)
    }
  }

  #addTarget(component: Component): void {
    const pubsubName = component.metadata.get('outboxpublishpubsub') ?? ''
    const topic = component.metadata.get('outboxpublishtopic') ?? ''
    if (pubsubName !== '' && topic !== '') this.#targets.set(component.name, { pubsubName, topic })
    else if (pubsubName !== '' || topic !== '')
      this.#runtime.ctx.log.warn(
        `${describeComponent(component)} has no outbox, which needs both outboxPublishPubsub and outboxPublishTopic`,
      )
  }

  /** Refuses what the queue would refuse, because that is too late after the commit. */
  #createIntent(store: string, events: readonly OutboxEvent[]): Intent {
    const { appId, blocks } = this.#runtime
    const target = this.#targets.get(store)!
    const topic = blocks.pubsub.findQueueTopic(target.pubsubName, target.topic)
    const marker = `settee-outbox-${randomUUID()}`
    const messages = events.map(({ event, partitionKey }, at) => {
      if (!event.attributes.has('source')) setText(event, 'source', appId)
      const properties: Record<string, string> = {}
      const body = storeEvent(event, properties)
      const fields = { id: `${marker}-${at}`, orderKey: toOrderKey(partitionKey ?? '') }
      const list = Object.entries(properties).map(([name, value]) => ({ name, value }))
      checkEnvelope({ ...blankEnvelope, ...fields, topic, body, properties: list })
      return { ...fields, properties, body: body.toString('base64') }
    })
    return { version: intentVersion, store, marker, topic, messages }
  }

  /** The queue stores each id once, so a second runtime can publish the same intent. */
  async #publish({ topic, messages }: Intent): Promise<void> {
    const { send } = producer(this.#runtime.ctx)
    for (const { body, ...options } of messages)
      await send({ name: topic, format: 'bytes' }, Buffer.from(body, 'base64'), options)
  }

  async #recover(intent: Intent): Promise<void> {
    refuseNewerVersion('an intent of the outbox', intent.version, intentVersion, badOption)
    const store = this.#findStore(intent.store)
    const key = intent.marker
    const marker = await store.get(key)
    if (marker === undefined) {
      // If the transaction commits first, this fails, and the next attempt finds its marker.
      await store.transaction([
        { kind: 'set', key, value: aborted, createOnly: true, ttlMs: abortedTtlMs },
      ])
    } else if (committed.equals(marker.value)) {
      await this.#publish(intent)
      await store.transaction([{ kind: 'delete', key }])
    }
  }

  /** If the work fails, the intent arrives, and its recovery completes it. */
  #cleanUp(work: Promise<unknown>): void {
    const cleanup = work.catch(() => {}).finally(() => this.#cleanups.delete(cleanup))
    this.#cleanups.add(cleanup)
  }
}
