/** One client process, with a connection to each server. Its requests are those of the Java client. */
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { untilWith } from '@settee/test-support/until'
import { requestCodes } from '../../../packages/work/rocketmq/src/remoting/protocol/codes.ts'
import type { Frame } from '../../../packages/work/rocketmq/src/remoting/protocol/frame.ts'
import {
  connectRemoting,
  type RemotingClient,
} from '../../../packages/work/rocketmq/test/support/remoting-fixture.ts'
import { formatValue } from './comparison.ts'
import { decodeMessages, type Received } from './messages.ts'
import { onBoth, type Pair, type Side } from './pair.ts'

export type { Frame }
export type Fields = Readonly<Record<string, string | number | boolean>>
export type RequestName = keyof typeof codes

export interface Place {
  readonly topic: string
  readonly queueId: number
}

export interface Pulled {
  readonly status: 'found' | 'nothing' | 'no match' | 'moved'
  readonly messages: Received[]
  readonly next: number
}

export const codes = { ...requestCodes, resetByTime: 222, topicConfig: 351, unknown: 9999 } as const
export const brokerNames: Pair<string> = { rocketMq: 'broker-a', settee: 'settee' }
export const pullFlags = { commit: 1, wait: 2, hasFilter: 4 } as const
const pullStatuses: Readonly<Record<number, Pulled['status']>> = {
  0: 'found',
  19: 'nothing',
  20: 'no match',
  21: 'moved',
}

export const isTraced: boolean = process.env.REMOTING_TRACE === '1'
/** Only a failing seed waits this long. */
const timeoutMs = 100_000

/** Polls less and less often, because a hundred seeds wait at once. */
export const until = untilWith({
  timeoutMs,
  intervalMs: 1,
  onPoll: (count) => setTimeout(Math.min(4 ** count, 500)),
})

export class Client {
  readonly id: string
  readonly #addresses: Pair<string>
  #connections: Pair<RemotingClient> | undefined

  constructor(id: string, addresses: Pair<string>) {
    this.id = id
    this.#addresses = addresses
  }

  async reconnect(): Promise<void> {
    await this.close()
    this.#connections = await onBoth((side) => connectRemoting(this.#addresses[side]))
  }

  async close(): Promise<void> {
    await onBoth(async (side) => this.#connections?.[side].close())
  }

  /** Removes and returns the requests that the server has sent. */
  takeRequests(side: Side, name: RequestName): Frame[] {
    return this.#connections![side].requests.splice(0).filter(({ code }) => code === codes[name])
  }

  oneWay(side: Side, name: RequestName, fields: Fields, body?: object): void {
    if (isTraced) this.#trace(side, name, fields)
    this.#connections![side].oneWay(codes[name], fields, body)
  }

  request(side: Side, name: RequestName, fields: Fields, body?: object): Promise<Frame> {
    const { promise, resolve, reject } = Promise.withResolvers<Frame>()
    const timer = globalThis.setTimeout(
      () => reject(new Error(`${name} got no response`)),
      timeoutMs,
    )
    this.#connections![side].call(codes[name], fields, body).then(resolve, reject)
    if (isTraced)
      promise.then(
        (response) => this.#trace(side, name, fields, response),
        () => {},
      )
    return promise.finally(() => clearTimeout(timer))
  }

  #trace(side: Side, name: RequestName, fields: Fields, response?: Frame): void {
    const result = response && [response.code, response.fields, response.remark]
    console.log(
      Math.round(performance.now()),
      side,
      this.id,
      name,
      formatValue(fields),
      formatValue(result ?? 'one-way'),
    )
  }

  /** For a request that must succeed. */
  async call(side: Side, name: RequestName, fields: Fields, body?: object): Promise<Frame> {
    const response = await this.request(side, name, fields, body)
    assert.ok(response.code === 0, `${name} got code ${response.code}: ${response.remark}`)
    return response
  }

  async findOffset(side: Side, name: RequestName, fields: Fields): Promise<number> {
    return Number((await this.call(side, name, fields)).fields.offset)
  }

  async pull(side: Side, request: Fields, name: RequestName = 'pull'): Promise<Pulled> {
    const { code, remark, fields, body } = await this.request(side, name, pullFields(request))
    const status = pullStatuses[code]
    assert.ok(status, `a pull got code ${code}: ${remark}`)
    return { status, messages: decodeMessages(body), next: Number(fields.nextBeginOffset) }
  }
}

/** By default, a pull takes everything and neither waits nor commits. */
export function pullFields(fields: Fields): Fields {
  const filter = { subscription: '*', expressionType: 'TAG', subVersion: 0 }
  const rest = { maxMsgNums: 32, commitOffset: 0, suspendTimeoutMillis: 0 }
  return { sysFlag: pullFlags.hasFilter, ...filter, ...rest, ...fields }
}

export function parseBody<Body>({ body }: Frame): Body {
  return JSON.parse(body.toString()) as Body
}
