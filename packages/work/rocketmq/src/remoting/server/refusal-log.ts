/**
 * Logs refused requests, because a one-way request gets no response, and consumers report errors
 * only to a file in their home directory.
 */
import type { AppContext } from '@settee/boot/internal'
import { isSetteeError } from '@settee/kit/internal'
import { isValid } from '@settee/mq/internal/protocol'
import { adminCodes, requestCodes } from '../protocol/codes.ts'
import { frameFlags, type Frame } from '../protocol/frame.ts'
import type { Client } from './client.ts'
import { describeError } from './refusals.ts'

const periodMs = 60_000
/** The limit of lines in a period, for each request code and response code. */
const maxLines = 5

/** Such as `check filter`. */
const requestNames = new Map<number, string>(
  Object.entries({ ...requestCodes, ...adminCodes }).map(([name, code]) => [
    code,
    name.replaceAll(/[A-Z]/g, ' $&').toLowerCase(),
  ]),
)

export class RefusalLog {
  readonly #ctx: Pick<AppContext, 'clock' | 'log'>
  /** The problems that were logged in this period, by request code and response code. */
  readonly #problems = new Map<string, Set<string>>()
  #periodEndMs = -Infinity

  constructor(ctx: Pick<AppContext, 'clock' | 'log'>) {
    this.#ctx = ctx
  }

  /** Clients repeat a refused request, so each machine's problem is logged once in a period. */
  report(request: Frame, client: Client, error: unknown): void {
    const { name, remark } = describeError(error)
    const kind = `${requestNames.get(request.code) ?? ''} ${name}`
    if (!this.#mayLog(kind, `${client.origin.remoteAddress} ${remark}`)) return
    const { log } = this.#ctx
    if (!isSetteeError(error)) return log.error(error)
    log.warn(`refused ${describeRequest(request)} of ${client.name} with ${name}: ${remark}`)
  }

  #mayLog(kind: string, problem: string): boolean {
    const nowMs = this.#ctx.clock.monotonic()
    if (nowMs >= this.#periodEndMs) {
      this.#periodEndMs = nowMs + periodMs
      this.#problems.clear()
    }
    const problems = this.#problems.get(kind) ?? new Set<string>()
    if (problems.size >= maxLines || problems.has(problem)) return false
    this.#problems.set(kind, problems.add(problem))
    return true
  }
}

/** Such as `request 11 (pull, topic "orders", group "billing")`. */
function describeRequest({ code, flag, fields }: Frame): string {
  const topic = fields.topic ?? fields.b ?? ''
  const group = fields.consumerGroup ?? fields.group ?? fields.producerGroup ?? fields.a ?? ''
  const parts = [
    requestNames.get(code) ?? 'unknown',
    ...(isValid('topic', topic) ? [`topic "${topic}"`] : []),
    ...(isValid('group', group) ? [`group "${group}"`] : []),
  ]
  const kind = (flag & frameFlags.oneWay) === 0 ? 'request' : 'one-way request'
  return `${kind} ${code} (${parts.join(', ')})`
}
