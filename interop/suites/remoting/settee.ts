/** Settee as the server of the scenarios, with the operator's HTTP API. */
import assert from 'node:assert/strict'
import type { GroupView } from '../../../packages/work/mq/src/api.ts'
import { secret } from '../mq/queue.ts'
import type { Server } from './fixture.ts'

export class SetteeServer implements Server {
  readonly name = 'Settee'
  readonly accessKey = 'rocketmq'
  readonly secret = secret
  readonly address: string
  /** The URL of the control plane. */
  readonly url: string

  constructor(address: string, url: string) {
    this.address = address
    this.url = url
  }

  /** Settee creates a topic at its first use. */
  addTopic(): Promise<void> {
    return Promise.resolve()
  }

  async lagOf(topic: string, group: string): Promise<number> {
    return (await this.findGroup(topic, group))?.lag ?? NaN
  }

  async findGroup(topic: string, group: string): Promise<GroupView | undefined> {
    const groups = await this.call<GroupView[]>('lag')
    return groups.find((view) => view.topic === topic && view.group === group)
  }

  /** Calls a route below `/api/v1/mq`, with POST if there is a body. */
  async call<Answer>(path: string, body?: object): Promise<Answer> {
    const post = { method: 'POST', headers: { 'content-type': 'application/json' } }
    const init = body && { ...post, body: JSON.stringify({ by: 'interop', ...body }) }
    const response = await fetch(`${this.url}/api/v1/mq/${path}`, init)
    const text = await response.text()
    assert.ok(response.ok, `${path}: ${text}`)
    return JSON.parse(text) as Answer
  }
}
