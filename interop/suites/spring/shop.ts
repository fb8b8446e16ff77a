/** Settee, the two services and their databases. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { freePort } from '@settee/databases/free-port'
import { createDatabase, type TestDatabase } from '@settee/interop/databases'
import { shareTestPostgres } from '@settee/test-support/postgres'
import { commandFile } from '@settee/test-support/process'
import { postgresBarrierDdl } from 'settee'
import { createRegistryClient, type RegistryClient } from 'settee/registry'
import { createNodeProcess, type NodeProcess } from '../registry/node-process.ts'
import { startOrderService } from './order-service.ts'
import { createStockService, type Order } from './stock-service.ts'

export const skuCount = 40
export const initialStock = 100_000

/** `unknown` also covers a request that has failed. */
export type Outcome = 'placed' | 'declined' | 'unknown'

export class Shop {
  /** What the order service has answered, by order id. */
  readonly outcomes = new Map<string, Outcome>()
  node!: NodeProcess
  /** The client of the TypeScript service. */
  registry!: RegistryClient
  orders!: TestDatabase
  stock!: TestDatabase
  orderPort = 0
  readonly #holds = new Map<string, () => Promise<void>>()
  #orderCount = 0

  async start(stack: AsyncDisposableStack): Promise<void> {
    await this.#createDatabases(stack)
    // Remoting also listens two ports lower, for RocketMQ's VIP channel.
    const [txPort, remotingPort] = [await freePort(), await freePort(-2)]
    this.orderPort = await freePort()
    this.node = await createNodeProcess(stack, [
      `--tx.port=${txPort}`,
      '--observe.port=0',
      '--remoting.enabled',
      `--remoting.port=${remotingPort}`,
      '--remoting.secret=only-for-others',
      '--remoting.trusted-networks=127.0.0.1',
      '--remoting.check-every=10s',
      '--nacos.password=only-for-others',
      '--nacos.trusted-networks=127.0.0.1',
    ])
    await this.node.start('--registry.warm-up=0')
    await this.publish('seata.properties', 'SEATA_GROUP', 'service.vgroupMapping.shop=default')
    await this.setPrice(10)
    await this.#startStock(stack)
    const addresses = { nacos: this.node.nacos, nameServer: `127.0.0.1:${remotingPort}` }
    await startOrderService(stack, {
      port: this.orderPort,
      ...addresses,
      database: this.orders,
    })
  }

  async #createDatabases(stack: AsyncDisposableStack): Promise<void> {
    const postgres = stack.adopt(await shareTestPostgres(), (server) => server.stop())
    this.orders = await createDatabase({ postgres }, 'postgres', 'spring_orders')
    this.stock = await createDatabase({ postgres }, 'postgres', 'spring_stock')
    await this.orders.query(`
      CREATE TABLE orders (id VARCHAR(64) PRIMARY KEY, total INT NOT NULL);
      CREATE TABLE receipts (id VARCHAR(64) PRIMARY KEY)`)
    await this.stock.query(`
      CREATE TABLE stock (sku VARCHAR(64) PRIMARY KEY, count INT NOT NULL);
      CREATE TABLE deductions (id VARCHAR(64) PRIMARY KEY, sku VARCHAR(64), quantity INT);
      CREATE TABLE shipments (id VARCHAR(64) NOT NULL);
      INSERT INTO stock SELECT 'sku-' || n, ${initialStock} FROM generate_series(0, ${skuCount - 1}) n;
      ${postgresBarrierDdl()}`)
  }

  async #startStock(stack: AsyncDisposableStack): Promise<void> {
    const app = createStockService(this.stock, ({ id }) => this.#holds.get(id)?.())
    const argv = [`--url=http://${this.node.http}`, '--http-api.port=0', '--log.level=off']
    const running = stack.adopt(await app.start({ argv }), (one) => one.stop())
    const options = { application: 'stock', address: this.node.bolt, onWarning() {} }
    this.registry = stack.adopt(createRegistryClient(options), (client) => client.close())
    const { address } = running.listeners.find(({ name }) => name === 'http-api')!
    await this.registry.publish('stock', address).acknowledged
  }

  /** Sends a request to Nacos's HTTP API, without a login. */
  async callNacos(method: string, path: string, fields: Record<string, string>): Promise<string> {
    const query = new URLSearchParams(fields).toString()
    const response = await fetch(`http://${this.node.nacos}/nacos/${path}?${query}`, { method })
    const text = await response.text()
    assert.ok(response.ok, `${path}: ${text}`)
    return text
  }

  async publish(dataId: string, group: string, content: string): Promise<void> {
    await this.callNacos('POST', 'v2/cs/config', { dataId, group, content })
  }

  setPrice(price: number): Promise<void> {
    return this.publish('order.yaml', 'DEFAULT_GROUP', `order:\n  price: ${price}\n`)
  }

  async readPrice(): Promise<number> {
    return Number(await (await fetch(`http://127.0.0.1:${this.orderPort}/price`)).text())
  }

  /** Runs the command `settee`, and returns its output. */
  async runCommand(...words: readonly string[]): Promise<string> {
    const argv = [...process.execArgv, commandFile, ...words, `--url=http://${this.node.http}`]
    return (await promisify(execFile)(process.execPath, argv)).stdout
  }

  async callApi<Answer>(path: string): Promise<Answer> {
    const response = await fetch(`http://${this.node.http}/api/v1/${path}`)
    assert.ok(response.ok, `${path} has the status ${response.status}`)
    return (await response.json()) as Answer
  }

  /** By default the products take turns, except the first two, which are for held purchases. */
  createOrder(
    isAffordable: boolean,
    sku = `sku-${2 + (this.#orderCount % (skuCount - 2))}`,
  ): Order {
    const quantity = 1 + (++this.#orderCount % 3)
    return { id: `order-${this.#orderCount}`, sku, quantity, budget: isAffordable ? 1000 : 0 }
  }

  /** Never rejects. */
  async place(order: Order): Promise<Outcome> {
    const headers = { 'content-type': 'application/json' }
    const request = { method: 'POST', headers, body: JSON.stringify(order) }
    const text = await fetch(`http://127.0.0.1:${this.orderPort}/orders`, request)
      .then((response) => response.text())
      .catch(() => '')
    const outcome = text === 'placed' || text === 'declined' ? text : 'unknown'
    this.outcomes.set(order.id, outcome)
    return outcome
  }

  /** Resolves when both branches of the purchase have committed locally. It then waits for `finish`. */
  async beginPurchase(order: Order): Promise<{ finish(): Promise<Outcome> }> {
    const [held, released] = [Promise.withResolvers<'held'>(), Promise.withResolvers<void>()]
    this.#holds.set(order.id, () => (held.resolve('held'), released.promise))
    const outcome = this.place(order)
    assert.equal(await Promise.race([held.promise, outcome]), 'held')
    return { finish: () => (released.resolve(), outcome) }
  }
}
