/**
 * A test cluster: a control plane and instances of the application `stock`, on real sockets with a
 * manual clock.
 */
import type { TestContext } from 'node:test'
import { createApp, defineModule, defineSettings, http, settingsOf } from '@settee/boot'
import type { App, Change, Incident, ModuleInstance, RunningApp } from '@settee/boot'
import { ask } from '@settee/test-support/http-client'
import { freePort } from '@settee/databases/free-port'
import { createManualClock, messageOf, type Logger, type ResponseOf } from '@settee/kit'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import * as v from 'valibot'
import { configApi } from '../../src/api.ts'
import { dynamicSettings } from '../../src/index.ts'
import { config } from '../../src/module.ts'
import { nacos } from '../../src/nacos/module.ts'

export const shop = defineSettings('shop', {
  hotLimit: {
    type: 'integer',
    default: 5,
    summary: '',
    schema: v.pipe(v.number(), v.maxValue(99)),
  },
  sale: { type: 'boolean', default: false, summary: '' },
  motto: { type: 'string', default: '', summary: '' },
  payKey: { type: 'secret', default: '', summary: '' },
  rules: {
    type: 'json',
    default: [],
    summary: '',
    schema: v.array(v.object({ count: v.number() })),
  },
})

type Methods = typeof configApi.methods

/** Calls the admin API for `stock`. Rejects with the code and message of an error response. */
async function callApi<Name extends keyof Methods>(
  { url, token }: Pick<TestCluster, 'url' | 'token'>,
  name: Name,
  fields: object = {},
): Promise<ResponseOf<Methods[Name]>> {
  const [method, route] = configApi.methods[name].http!.split(' ') as [string, string]
  const { of = 'stock', ...rest } = fields as Record<string, string>
  const path = `/api/v1/config${route.replace(/:\w+/, of)}`
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` }
  const answer = await (method === 'GET'
    ? ask(url, `${path}?${new URLSearchParams(rest)}`, { headers })
    : ask(url, path, { method, headers, body: JSON.stringify({ by: 'ada', ...rest }) }))
  if (answer.status === 200) return answer.json()
  throw Object.assign(new Error('refused'), answer.json<{ error: object }>().error)
}

function moduleOf(name: string, instance: ModuleInstance) {
  return defineModule({ name, summary: '', create: () => instance })
}

export class TestCluster {
  readonly clock = createManualClock(1_000_000)
  readonly #stack = new AsyncDisposableStack()
  readonly dir = createTemporaryFolder(this.#stack)
  /** The log lines of all applications. */
  readonly lines: string[] = []
  plane!: RunningApp
  userDir: string | null = null
  url = 'http://127.0.0.1:0'
  /** The token that {@link TestCluster.call} sends. */
  token = ''

  constructor(context: TestContext) {
    context.after(() => this.#stack.disposeAsync())
  }

  /** Starts the control plane, or restarts it on the same port. */
  async startPlane(argv: readonly string[] = [], instance: ModuleInstance = {}): Promise<this> {
    await this.plane?.stop()
    const port = Number(new URL(this.url).port) || (await freePort())
    const app = this.#app('settee')
      .use(config)
      .use(nacos)
      .use(shop)
      .use(moduleOf('probe', instance))
    const { clock, userDir } = this
    const options = { argv: [`--http.port=${port}`, ...argv], clock, userDir }
    const plane = await startControlPlane(this.#stack, app.use(http({ port: 0 })), options)
    this.plane = plane
    this.url = plane.url
    return this
  }

  async startStock(argv: readonly string[] = [], instance: ModuleInstance = {}) {
    const traffic = { callCount: 0, errorCount: 0, sumMs: 0 }
    const probe = moduleOf('probe', { traffic: () => traffic, ...instance })
    const app = this.#app('stock').use(dynamicSettings).use(shop).use(probe)
    const running = await this.#start(app, ['--url', this.url, ...argv])
    const serve = (callCount: number, errorCount = 0, eachMs = 1): void => {
      traffic.callCount += callCount
      traffic.errorCount += errorCount
      traffic.sumMs += callCount * eachMs
    }
    return { running, settings: settingsOf(running.context, shop), serve }
  }

  call<Name extends keyof Methods>(name: Name, fields?: object) {
    return callApi(this, name, fields)
  }

  async get<Answer>(path: string): Promise<Answer> {
    return (await ask(this.url, `/api/v1/system/${path}`)).json()
  }

  incidents(): Promise<readonly Incident[]> {
    return this.get('incidents')
  }

  get changes(): readonly Change[] {
    return this.plane.context.changes.list(100)
  }

  /**
   * Advances the clock in small steps, letting I/O run between them, until the condition is true.
   */
  async until(holds: () => unknown): Promise<void> {
    const onPoll = async (): Promise<void> => {
      this.clock.advance(100)
      for (let turn = 0; turn < 9; turn++) await new Promise(setImmediate)
    }
    await until(holds, { intervalMs: 0, onPoll })
  }

  pass(ms: number): Promise<void> {
    const end = this.clock.now() + ms
    return this.until(() => this.clock.now() >= end)
  }

  #app(name: string): App {
    const record = (text: unknown): void => void this.lines.push(messageOf(text))
    const log: Logger = {
      debug: record,
      info: record,
      warn: record,
      error: record,
      component: () => log,
    }
    return createApp({ name }).use(moduleOf('log', { log }))
  }

  async #start(app: App, argv: readonly string[]): Promise<RunningApp> {
    const running = await app.start({ argv, clock: this.clock, userDir: this.userDir })
    this.#stack.defer(() => running.stop())
    return running
  }
}
