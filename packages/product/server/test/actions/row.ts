/** The form of a row of `actions.test.ts`, and the client through which rows call the API. */
import assert from 'node:assert/strict'
import { subjectOf } from '@settee/boot/internal/api'
import type { Change, RunningApp } from '@settee/boot/internal'
import { listenerAddressOf, startControlPlane } from '@settee/test-support/control-plane'
import { ask, type Answer } from '@settee/test-support/http-client'
import { createControlPlane } from '../../src/index.ts'

export type Fields = Record<string, unknown>

/** One occasion on which the action can succeed. */
export interface Scenario {
  readonly request: Fields
  /** Reads the real state that the action changes, as far as possible where it takes effect. */
  readState(): unknown
  /** The state after the action has taken effect once. */
  readonly after: unknown
  /** What the change log must say then. A text that is omitted must be empty. */
  readonly log: { message: RegExp; before?: string | RegExp; after?: string | RegExp }
  /**
   * Changes the subject as another operator or the system would, after which the action must be
   * refused. Or a sentence that says why no state can make the action wrong.
   */
  readonly interfere: (() => Promise<unknown>) | string
  /** Set if a repetition cannot get the first response: that is a download, or its node is gone. */
  readonly isAnsweredOnce?: true
  /** Makes the action fail, at once or later. May return fields that replace those of `request`. */
  fail(): Fields | void | Promise<Fields | void>
  /** Present if the action can be reverted: a later change with which the revert must conflict. */
  changeAgain?(): Promise<unknown>
}

export interface Row<Fixture extends Site = Site> {
  /** Rows with the same function share its result, unless they have `needsOwnSite`. */
  readonly start: (stack: AsyncDisposableStack) => Promise<Fixture>
  readonly needsOwnSite?: true
  /**
   * @param name is new in each call.
   * @param stack is disposed at the end of the check.
   */
  prepare(site: Fixture, name: string, stack: AsyncDisposableStack): Scenario | Promise<Scenario>
}

/** A control plane. Methods are named like `tx.retry`. */
export class Site {
  readonly plane: RunningApp
  readonly url: string
  headers: Record<string, string> = {}

  constructor(plane: RunningApp) {
    this.plane = plane
    this.url = listenerAddressOf(plane)
  }

  static async start(stack: AsyncDisposableStack, settings = {}): Promise<Site> {
    return new Site(await startControlPlane(stack, createControlPlane(), { settings }))
  }

  methodOf(action: string) {
    const [module, name] = action.split('.')
    return this.plane.context.modules.find((one) => one.module.name === module)!.module.api!
      .methods[name!]!
  }

  send(action: string, request: Fields = {}): Promise<Answer> {
    const [verb, route] = this.methodOf(action).http!.split(' ') as [string, string]
    const fields = JSON.parse(JSON.stringify(request))
    const path = route.replaceAll(/:(\w+)/g, (_match, field) => {
      delete fields[field]
      return encodeURIComponent(String(request[field]))
    })
    const query = verb === 'GET' ? `?${new URLSearchParams(fields)}` : ''
    const body = verb === 'GET' ? '' : JSON.stringify({ by: 'another operator', ...fields })
    const headers = {
      'content-type': 'application/json',
      'content-length': String(Buffer.byteLength(body)),
      ...this.headers,
    }
    const address = `/api/v1/${action.split('.')[0]}${path}${query}`
    return ask(this.url, address, { method: verb, headers, body })
  }

  /** Returns the response, which must have the status 200. */
  async call<Body>(action: string, request: Fields = {}): Promise<Body> {
    const answer = await this.send(action, request)
    assert.equal(answer.status, 200, `${action}: ${answer.text}`)
    return answer.json()
  }

  /** Returns the request as the console and the command line would send it now. */
  async complete(action: string, request: Fields): Promise<Fields> {
    const fields = { by: 'ada', requestId: crypto.randomUUID(), ...request }
    const subject = subjectOf(this.methodOf(action), request)
    if (subject === undefined) return fields
    const answer = await this.send(`${action.split('.')[0]}.${subject.read}`, subject.request)
    assert.ok([200, 404].includes(answer.status), answer.text)
    return { ifMatch: subject.valuesOf(answer.status === 404 ? null : answer.json()), ...fields }
  }

  async changesOf({ requestId }: Fields): Promise<Change[]> {
    const changes = await this.call<Change[]>('system.changes')
    return changes.filter((change) => change.requestId === requestId)
  }
}
