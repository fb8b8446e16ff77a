/** Test peers: Settee's scheduler as an admin, and a fake HTTP server for the other side. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { Module, StartOptions } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import type { ManualClock } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import type { Owner } from '@settee/test-support/owner'
import type { UntilOptions } from '@settee/test-support/until'
import { endedFiringsOf } from '../../../src/core/ended-lists.ts'
import type { Definition } from '../../../src/core/options.ts'
import { scheduler, schedulerOf } from '../../../src/module.ts'
import { xxl } from '../../../src/xxl/module.ts'

export const token = 'night-shift'
export type Body = Readonly<Record<string, unknown>>
export type Reply = { code: number; msg?: string; content?: Body; data?: Body }
export type Seen = { phase: string; endings: string[]; reasons: string; log: string }

export async function startAdmin(
  owner: Owner,
  options: StartOptions,
  modules: readonly Module[] = [],
) {
  const app = await startControlPlane(owner, [...modules, scheduler, xxl], options)
  const engine = schedulerOf(app.context)
  const define = (job: string, definition: Definition) =>
    engine.catalog.edit(job, {
      app: 'billing',
      handler: 'work',
      backoff: { minMs: 100 },
      ...definition,
    })
  return {
    app,
    engine,
    define,
    url: `http://${app.listeners.find(({ name }) => name === 'xxl')?.address}`,
    /** Creates the job, and enqueues it with its name as the payload. */
    async fire(job: string, definition: Definition = {}): Promise<void> {
      await define(job, { payload: JSON.stringify(job), ...definition })
      await engine.enqueue({
        job,
        id: randomUUID(),
        payload: '',
        trace: '',
        at: 0,
        delayMs: 0,
        priority: 0,
      })
    },
    cancel: (job: string) => engine.writer.submit('cancel', { job, firing: 0, isDeadOnly: false }),
    /** The executors that accept runs. */
    workers: () =>
      [...engine.roster.members.values()]
        .filter((one) => one.isConnected && !one.isDraining)
        .map(({ id }) => id),
    /** Returns the job's first firing that has runs. */
    see(name: string): Seen {
      const job = engine.catalog.jobOf(name)
      const firing = [...endedFiringsOf(engine.state, job), ...(job.backlog?.firings ?? [])].find(
        ({ runs }) => runs.length > 0,
      )
      const attempts = firing?.runs.flatMap((run) => run.attempts) ?? []
      const lines = attempts.flatMap((one) => engine.attemptLogs.pageOf(one.token)?.lines ?? [])
      return {
        phase: firing?.phase ?? '',
        endings: attempts.map(({ ending }) => ending),
        reasons: attempts.map(({ reason }) => reason).join('\n'),
        log: lines.map(({ text }) => text).join('\n'),
      }
    },
  }
}

/** A fake admin or executor that records its requests. Without a reply it closes the connection. */
export class FakePeer {
  answer: (word: string, body: Body) => Reply | undefined = () => ({ code: 200 })
  port = 0
  token: string = token
  readonly calls: { path: string; body: Body; code: number | undefined; tokenMatches: boolean }[] =
    []
  readonly #server = createServer((request, response) => {
    const serve = (body: unknown): void => {
      const path = request.url!
      const isKnown = request.headers['xxl-job-access-token'] === this.token
      const reply = isKnown ? this.answer(path.split('/').at(-1)!, body as Body) : { code: 500 }
      this.calls.push({ path, body: body as Body, code: reply?.code, tokenMatches: isKnown })
      if (reply === undefined) response.destroy()
      else response.end(JSON.stringify(reply))
    }
    json(request).then(serve, () => {})
  })

  get url(): string {
    return `http://127.0.0.1:${this.port}/`
  }

  bodiesOf(path: string): Body[] {
    return this.calls.filter((call) => call.path === path).map(({ body }) => body)
  }

  async listen(): Promise<this> {
    await once(this.#server.listen(this.port, '127.0.0.1'), 'listening')
    this.port = (this.#server.address() as AddressInfo).port
    return this
  }

  [Symbol.asyncDispose](): Promise<void> {
    return new Promise((resolve) => this.#server.close(() => resolve()).closeAllConnections())
  }
}

export async function postJson(
  url: string,
  path: string,
  body: unknown,
  more = {},
): Promise<Reply> {
  const headers = { 'xxl-job-access-token': token, ...more }
  return (await ask(url, path, { method: 'POST', headers, body: JSON.stringify(body) })).json()
}

/** The options of `until` that advance `clock` after each check. */
export function advancing(clock: ManualClock | undefined): UntilOptions {
  return { intervalMs: clock === undefined ? 20 : 1, onPoll: () => clock?.advance(250) }
}
