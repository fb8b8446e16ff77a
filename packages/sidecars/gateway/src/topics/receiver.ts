/** Stores the batches of other sites in the local queue, as far as imports and quotas allow. */
import { findSetteeError, messageOf } from '@settee/kit/internal'
import { checkImported, isSamePosition, position, transfersOf } from '@settee/mq/internal/relay'
import type { Position, TransferItem } from '@settee/mq/internal/relay'
import type { SiteConfig } from '../config/model.ts'
import { gatewayError } from '../errors.ts'
import type { SiteDirectory } from '../sites/directory.ts'
import type { GatewayContext } from '../types.ts'
import { auditEntryOf, batchField, decode, encode, toImported, type Batch } from './batch.ts'
import type { Problem } from './sender.ts'

/** A sender that is still refused retries well within this time. */
const problemExpiryMs = 10_000

export interface ImportProblem extends Problem {
  readonly site: string
  readonly topic: string
}

export class TopicReceiver {
  readonly #problems = new Map<string, ImportProblem & { readonly untilMs: number }>()
  readonly #waitEnders = new Set<() => void>()
  readonly #gateway: GatewayContext
  readonly #directory: SiteDirectory
  readonly #running = new Map<string, Promise<unknown>>()
  #isClosed = false

  constructor(gateway: GatewayContext, directory: SiteDirectory) {
    this.#gateway = gateway
    this.#directory = directory
  }

  async receive(body: Buffer, site: string): Promise<Uint8Array> {
    const { ctx, audit } = this.#gateway
    const batch = decode(batchField, body)
    const source = sourceOf(site, batch.topic)
    if (this.#isClosed || this.#running.has(source))
      throw gatewayError('SETTEE_GATEWAY_TOPIC_DELAYED', 'the other gateway is busy or stopping')
    const startMs = ctx.clock.monotonic()
    const record = (items: readonly TransferItem[], error?: unknown): void => {
      const durationMs = ctx.clock.monotonic() - startMs
      const subject = { direction: 'in', site, resource: batch.topic, durationMs } as const
      audit.record(auditEntryOf(subject, items, error))
    }
    try {
      const storing = this.#store(batch, site, record)
      this.#running.set(source, storing)
      return encode(position, await storing)
    } catch (error) {
      record([], error)
      throw this.#toRefusal(error, batch.topic, site)
    } finally {
      this.#running.delete(source)
    }
  }

  /** The imported topics whose messages this site refuses. */
  problems(): ImportProblem[] {
    const nowMs = this.#gateway.ctx.clock.monotonic()
    return [...this.#problems.values()].filter(({ untilMs }) => untilMs > nowMs)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const end of this.#waitEnders) end()
    await Promise.allSettled(this.#running.values())
  }

  async #store(
    { topic: name, expected, items: offered }: Batch,
    siteName: string,
    record: (items: readonly TransferItem[]) => void,
  ): Promise<Position> {
    const { ctx, config, audit, quotas } = this.#gateway
    const site = config.sites.find((one) => one.name === siteName)
    const topic = this.#localTopicOf(siteName, name)
    if (site === undefined || topic === undefined)
      throw gatewayError('SETTEE_GATEWAY_TOPIC_REFUSED', `site "${config.site}" does not import it`)
    if (audit.problem !== undefined) throw new Error(audit.problem)
    const queue = transfersOf(ctx)
    const { id } = await this.#directory.require(siteName)
    // The name may have passed to another site meanwhile.
    if (this.#gateway.config !== config)
      throw gatewayError('SETTEE_GATEWAY_TOPIC_DELAYED', 'the configuration has changed')
    const marks = offered.map(({ mark }) => mark)
    const request = { topic, source: sourceOf(id, name), expected, items: [], marks }
    if (marks.some((mark) => !/^[\w-]{1,64}$/.test(mark)))
      throw gatewayError('SETTEE_GATEWAY_TOPIC_REFUSED', 'a message has an invalid mark')
    // Ask first, so that a batch that is already stored uses no quota.
    const before = await queue.importMessages(request)
    if (offered.length === 0 || !isSamePosition(before, expected)) return before
    const items = selectItems(offered, { ...site, id }, topic)
    const waitMs = quotas.takeMessages(siteName, items.length, ctx.clock.monotonic())
    if (waitMs > 0) await this.#wait(waitMs)
    if (this.#isClosed) return before
    const after = await queue.importMessages({ ...request, items })
    const stored = items.slice(0, Math.max(after.serial - expected.serial, 0))
    if (stored.length > 0) record(stored)
    this.#problems.delete(sourceOf(siteName, name))
    return after
  }

  #wait(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.#waitEnders.delete(end)
        resolve()
      }
      const timer = this.#gateway.ctx.clock.after(this.#isClosed ? 0 : waitMs, end)
      this.#waitEnders.add(end)
    })
  }

  /** The other site learns only the code of a local error, whose text may name hosts and rules. */
  #toRefusal(error: unknown, topic: string, site: string): unknown {
    const { ctx, config } = this.#gateway
    const { code = 'an error', retryable = true } = findSetteeError(error) ?? {}
    const reason = `site "${config.site}" cannot store the next message (${code}); see its audit log`
    if (retryable) return gatewayError('SETTEE_GATEWAY_TOPIC_DELAYED', reason)
    if (this.#localTopicOf(site, topic) !== undefined) {
      const message = `topic "${topic}" of site "${site}" cannot be imported: ${messageOf(error)}`
      const previous = this.problems().find((one) => one.site === site && one.topic === topic)
      if (previous === undefined) ctx.log.warn(message)
      const since = previous?.since ?? ctx.clock.now()
      const untilMs = ctx.clock.monotonic() + problemExpiryMs
      this.#problems.set(sourceOf(site, topic), { site, topic, message, since, untilMs })
    }
    if (code === 'SETTEE_GATEWAY_TOPIC_REFUSED') return error
    return gatewayError('SETTEE_GATEWAY_TOPIC_REFUSED', reason)
  }

  #localTopicOf(site: string, name: string): string | undefined {
    const { topics } = this.#gateway.config.imports
    return topics.find((one) => one.from === site && one.name === name)?.as
  }
}

/**
 * Returns at most one second of the quota, up to the first message that is not acceptable.
 * @throws SETTEE_GATEWAY_TOPIC_REFUSED if that is the first one.
 */
function selectItems(
  offered: Batch['items'],
  site: SiteConfig & { readonly id: string },
  topic: string,
): TransferItem[] {
  const { messagesPerSecond, maxRequestBytes } = site.quota
  const items: TransferItem[] = []
  for (const item of offered.slice(0, messagesPerSecond)) {
    try {
      const message = item.message && toImported(item.message, site, topic)
      if (message !== undefined) checkImported(message)
      if (message !== undefined && message.body.length > maxRequestBytes)
        throw new Error(`its body exceeds the quota maxRequestSize of ${maxRequestBytes} bytes`)
      items.push({ ...item, message })
    } catch (error) {
      if (items.length > 0) break
      const reason = `message @${item.next - 1} is refused: ${messageOf(error)}`
      throw gatewayError('SETTEE_GATEWAY_TOPIC_REFUSED', reason)
    }
  }
  return items
}

/** @format */
function sourceOf(site: string, topic: string): string {
  return `${site}/${topic}`
}
