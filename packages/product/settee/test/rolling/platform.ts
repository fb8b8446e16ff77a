/** A hosting platform without disks: its instances, its load balancer, and callers that retry. */
import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { onCleanUp, type Owner } from '@settee/test-support/owner'
import { startNode, type TestProcess } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import type { Order } from '../../templates/single/src/checkout.ts'

const callerCount = 8
const pauseMs = 100
const consolePassword = 'a-password-for-the-test'

export interface Instance {
  readonly process: TestProcess
  readonly folder: string
  readonly url: string
}

export class Platform {
  /** Callers use the last one, even while its successor displaces it. */
  readonly instances: Instance[] = []
  readonly accepted: Order[] = []
  /** The number of failed requests by HTTP status, or under "none". */
  readonly failures: Record<string, number> = {}
  /** The longest time between two accepted orders. */
  longestGapMs = 0
  readonly #owner: Owner
  readonly #main: string
  readonly #databaseUrl: string
  #lastAcceptedAt: number | undefined

  constructor(owner: Owner, main: string, databaseUrl: string) {
    this.#owner = owner
    this.#main = main
    this.#databaseUrl = databaseUrl
  }

  /** Resolves when the instance is ready. Every folder that it may write is empty. */
  async startInstance(): Promise<void> {
    const folder = createTemporaryFolder(this.#owner)
    const env = {
      ...process.env,
      DATABASE_URL: this.#databaseUrl,
      CONSOLE_PASSWORD: consolePassword,
      HOST: '127.0.0.1',
      PORT: '0',
      SETTEE_EMBEDDED_HTTP_PORT: '0',
      SETTEE_EMBEDDED_CLUSTER_ACCEPT_RISKS: 'unflushed',
      SETTEE_LOG_LEVEL: 'warn',
      HOME: folder,
      TMPDIR: folder,
      XDG_STATE_HOME: folder,
    }
    const started = startNode(this.#owner, [this.#main], { cwd: folder, env })
    const listening = /Listening on (\S+)\n/
    const url = listening.exec(await started.waitFor(listening))![1]!
    const instance = { process: started, folder, url }
    await until(() => isReady(instance), { intervalMs: 50, explain: () => started.stderr })
    this.instances.push(instance)
  }

  /** Returns the exit code. */
  async removeInstance(instance: Instance, signal: NodeJS.Signals): Promise<number | null> {
    await instance.process.kill(signal)
    rmSync(instance.folder, { recursive: true })
    return (await instance.process.ended).code
  }

  /** Calls the API of the mounted console. */
  async readConsole<Item>(path: string): Promise<Item[]> {
    const headers = { authorization: `Basic ${btoa(`admin:${consolePassword}`)}` }
    return (await fetch(`${this.instances.at(-1)!.url}/settee/api/v1/${path}`, { headers })).json()
  }

  /** Returns the function that ends the load, once every order that was sent has been accepted. */
  startLoad(): () => Promise<unknown> {
    const load = { isEnding: false, isAbandoned: false, count: 0 }
    const callers = Array.from({ length: callerCount }, async () => {
      while (!load.isEnding) {
        const cents = ++load.count
        const order = { id: `o${cents}`, cents, card: cents % 10 === 0 ? 'expired' : 'valid' }
        do await sleep(pauseMs)
        while (!load.isAbandoned && !(await this.#send(order)))
      }
    })
    const end = (): Promise<unknown> => {
      load.isEnding = true
      return Promise.all(callers)
    }
    onCleanUp(this.#owner, () => {
      load.isAbandoned = true
      return end()
    })
    return end
  }

  async #send(order: Order): Promise<boolean> {
    const status = await fetchStatus(`${this.instances.at(-1)!.url}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(order),
    }).catch(() => 'none')
    if (status !== 202) {
      this.failures[status] = (this.failures[status] ?? 0) + 1
      return false
    }
    const now = Math.round(performance.now())
    this.longestGapMs = Math.max(this.longestGapMs, now - (this.#lastAcceptedAt ?? now))
    this.#lastAcceptedAt = now
    this.accepted.push(order)
    return true
  }
}

export async function isReady({ url }: Instance): Promise<boolean> {
  return (await fetchStatus(`${url}/actuator/readiness`)) === 200
}

async function fetchStatus(url: string, init?: RequestInit): Promise<number> {
  const response = await fetch(url, init)
  await response.arrayBuffer()
  return response.status
}
