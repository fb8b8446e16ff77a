/** A control plane with applications that use every service, for the tests of the application pages. */
import assert from 'node:assert/strict'
import { createApp, defineModule, defineSettings, readinessCheck } from '@settee/boot'
import type { App, Incident, RunningApp } from '@settee/boot'
import { dynamicSettings } from '@settee/config'
import { guard } from '@settee/guard/internal/module'
import { consume, topic } from '@settee/mq'
import { log } from '@settee/observe/log'
import { observe } from '@settee/observe/module'
import { createRegistryClient } from '@settee/registry'
import { client, defineContract, method, serve } from '@settee/rpc'
import { defineSaga, orchestrate } from '@settee/saga'
import { schedule } from '@settee/scheduler'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import type { ApplicationStatus } from '../../src/application/api.ts'
import { createControlPlane } from '../../src/index.ts'
import { call, listenerAddressOf } from './nodes.ts'

const stockContract = defineContract('shop.Stock', { deduct: method<number, string>() })
/** The name of the application that only has a provider of another framework. */
export const foreignName = '<b>账户</b> a/b?c#d%20&e'

const orders = topic<number>('orders')
const shop = defineSettings('shop', {
  limit: { type: 'integer', default: 5, summary: 'Most pieces.' },
})
const restock = defineSaga<number>('restock').step('order', { kind: 'retriable', run: () => {} })

export class ApplicationFixture {
  /** The incidents that every instance of `stock` reports. */
  readonly incidents: Omit<Incident, 'module'>[] = []
  plane!: RunningApp
  readonly #stack = new AsyncDisposableStack()
  readonly #dataDir = createTemporaryFolder(this.#stack)
  readonly #cleanups: (() => unknown)[] = []
  /** The HTTP addresses that applications connect to. */
  urls = 'http://127.0.0.1:0'

  /** Starts the control plane, or restarts it with the same address and data. */
  async startPlane(): Promise<this> {
    await this.plane?.stop()
    const argv = [
      `--http.port=${new URL(this.urls).port}`,
      '--registry.warm-up=0',
      '--log.level=off',
    ]
    const app = createControlPlane({ dataDir: this.#dataDir })
    this.plane = await startControlPlane(this.#stack, app, { argv })
    this.urls = listenerAddressOf(this.plane)
    return this
  }

  /** An instance answers calls with its version. It is ready when `warmUp` has resolved. */
  startStock(version: string, warmUp = async () => {}, argv: string[] = []): Promise<RunningApp> {
    const deduct = (count: number): string => {
      assert.ok(count > 0, 'the count must be positive')
      return version
    }
    const incidents = () => this.incidents
    const app = this.#createApp('stock', version)
      .use(shop)
      .use(defineModule({ name: 'feed', summary: '', create: () => ({ incidents }) }))
      .use(readinessCheck({ name: 'warm-cache', check: warmUp, timeoutMs: 600_000 }))
      .use(serve(stockContract, { deduct }))
      .use(consume(orders, () => {}, { group: 'reservations' }))
      .use(schedule('recount', { cron: '0 2 * * *', timeZone: 'UTC' }, () => {}))
      .use(orchestrate(restock))
    return this.#start(app, argv)
  }

  async startOrder() {
    const { context } = await this.#start(this.#createApp('order'))
    return client(context, stockContract)
  }

  /** It only consumes messages, and does not connect for settings. */
  startMailer(): Promise<RunningApp> {
    return this.#start(
      createApp({ name: 'mailer' })
        .use(log)
        .use(consume(orders, () => {})),
    )
  }

  /** Registers a provider with the attributes that SOFARPC publishes. */
  async registerForeignProvider(): Promise<void> {
    const address = listenerAddressOf(this.plane, 'registry')
    const registry = createRegistryClient({ application: foreignName, address })
    this.#cleanups.push(() => registry.close())
    const url = '127.0.0.1:12200?rpcVer=51403&serialization=hessian2&weight=100&v=4.0&p=1'
    await registry.publish('shop.Account:1.0@DEFAULT', url).acknowledged
  }

  /** Resolves with the status of `stock` as soon as it satisfies the condition. */
  waitForStock(holds: (view: ApplicationStatus) => unknown, node?: RunningApp) {
    let view: ApplicationStatus
    const check = async () => {
      view = await call(node ?? this.plane, 'GET /application/applications/stock/instances')
      return holds(view) ? view : undefined
    }
    return until(check, { what: String(holds), explain: () => JSON.stringify(view) })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#cleanups.map(async (cleanup) => cleanup()))
    await this.plane?.stop()
    await this.#stack.disposeAsync()
  }

  #createApp(name: string, version = ''): App {
    return createApp({ name, version }).use(log).use(observe).use(guard).use(dynamicSettings)
  }

  async #start(app: App, argv: readonly string[] = []): Promise<RunningApp> {
    const running = await app.start({ argv: [`--url=${this.urls}`, '--log.level=off', ...argv] })
    this.#cleanups.push(() => running.stop())
    return running
  }
}
