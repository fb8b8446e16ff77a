/**
 * The example shop, with its five services in pods. The buyers, the bank and the couriers run in this
 * process, outside Kubernetes.
 */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isSetteeError, sleep } from '@settee/kit'
import { jobSettings } from '@settee/scheduler'
import { client, createApp, sagas, type RunningApp } from 'settee'
import { orderContract } from '@settee/example-shop/contracts'
import { createDatabases, type Databases } from '@settee/example-shop/databases'
import { codeOf } from '@settee/example-shop/errors'
import { openCardBank } from '@settee/example-shop/external/card-bank'
import { openCouriers } from '@settee/example-shop/external/couriers'
import { makePurchase, seedSql } from '@settee/example-shop/purchases'
import { arrived, delivery } from '@settee/example-shop/services/delivery'
import { nodeAddress } from './cluster.ts'
import { readSecret, waitUntil } from './kubectl.ts'
import type { Release } from './release.ts'
import { deployService, removeServices, shopNamespace } from './shop-pods.ts'

const services = ['order', 'stock', 'account', 'shipping', 'mail'] as const
const applications = [...services, 'buyer']
const buyerCount = 4
const pauseMs = 400
const seed = 1

/** The values with which the chart issues a certificate for each application. */
export const applicationFlags: readonly string[] = applications.map(
  (name) => `--set=applications.${name}.namespace=${shopNamespace}`,
)

export class PodShop {
  databases!: Databases
  bank!: Awaited<ReturnType<typeof openCardBank>>
  couriers!: Awaited<ReturnType<typeof openCouriers>>
  /** The orders whose buyer has received a confirmation. */
  readonly confirmed: Set<string> = new Set()
  /** The number of purchases by response: `ok` or an error code. */
  readonly outcomes: Map<string, number> = new Map()
  readonly #folder: string
  #buyer: RunningApp | undefined
  #purchaseCount = 0

  constructor(folder: string) {
    this.#folder = join(folder, 'buyer')
    mkdirSync(this.#folder)
  }

  async prepare(databaseUrl: string, release: Release): Promise<void> {
    process.env['SHOP_EXTERNAL_HOST'] = nodeAddress
    this.databases = await createDatabases(databaseUrl, this.#folder, seedSql)
    this.bank = await openCardBank()
    this.couriers = await openCouriers((id, name) => this.#onCourierArrived(id, name))
    for (const name of applications) await release.createTokenSecret(shopNamespace, name)
  }

  async start(release: Release): Promise<void> {
    for (const name of services) {
      await deployService(name, release, {
        DATABASE_URL: name === 'mail' ? '' : this.databases.urlOf(name),
        BANK_URL: this.bank.url,
        COURIERS_URL: this.couriers.url,
        SETTLEMENT_CRON: '',
      })
    }
    this.#buyer = await createApp({ name: 'buyer' })
      .use(jobSettings)
      .start({ env: await this.#writeBuyerFiles(release) })
  }

  async stop(): Promise<void> {
    const buyer = this.#buyer
    this.#buyer = undefined
    await Promise.all([buyer?.stop(), removeServices(services)])
  }

  /** Buys all the time while `work` runs. Before and after it, 20 purchases must be confirmed. */
  async buyDuring<Value>(work: () => Promise<Value>): Promise<Value> {
    const orders = client(this.#buyer!.context, orderContract)
    const ended = new AbortController()
    const buyers = Array.from({ length: buyerCount }, async () => {
      while (!ended.signal.aborted) {
        const purchase = makePurchase(this.#purchaseCount++, seed)
        const outcome = await orders.purchase(purchase).then(() => 'ok', codeOf)
        this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1)
        if (outcome === 'ok') this.confirmed.add(purchase.orderId)
        await sleep(pauseMs)
      }
    })
    try {
      await this.#whenConfirmed(20)
      const value = await work()
      await this.#whenConfirmed(20)
      return value
    } finally {
      ended.abort()
      await Promise.all(buyers)
    }
  }

  async #whenConfirmed(count: number): Promise<void> {
    const wantedCount = this.confirmed.size + count
    await waitUntil(`${count} more purchases are confirmed`, () => {
      assert.ok(this.confirmed.size >= wantedCount, JSON.stringify([...this.outcomes]))
      return true
    })
  }

  /** Returns the buyer's variables, with this folder in place of a pod's mounts. */
  async #writeBuyerFiles(release: Release): Promise<Record<string, string>> {
    const files = {
      ...(await readSecret(shopNamespace, `buyer-${release.name}-tls`)),
      ...(await readSecret(shopNamespace, 'buyer-settee-token')),
    }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(this.#folder, name), text)
    const variables = Object.entries(release.applicationVariables).map(([name, value]) => [
      name,
      value.replace(/^\/etc\/settee\/\w+/, this.#folder),
    ])
    return { ...Object.fromEntries(variables), SETTEE_CONFIG_COPY_DIR: this.#folder }
  }

  /** A conflict means that the saga has already ended, which counts as handled. */
  async #onCourierArrived(orderId: string, name: string): Promise<boolean> {
    if (this.#buyer === undefined) return false
    const { signal } = sagas(this.#buyer.context)
    return signal(delivery, orderId, arrived, { name }, { signalId: name }).then(
      () => true,
      (error: unknown) => isSetteeError(error, 'SETTEE_SAGA_CONFLICT'),
    )
  }
}
