/**
 * Sites that can be renamed while they work. Along each route, one site exports a topic to another and
 * calls its TCC action. Each site has a control plane, a gateway and one application.
 */
import { DatabaseSync } from 'node:sqlite'
import { fromContext, type AppContext } from '@settee/boot'
import { gatewayTcc, pendingActionDdl } from '@settee/gateway'
import { TestSite, type FileFields, type TestGateway } from '@settee/test-support/gateway'
import { defineContract, method, runWithContext, withIdempotencyKey } from '@settee/kit'
import { brokerOf } from '@settee/mq/internal/module'
import { blankEnvelope, type Envelope } from '@settee/mq/internal/relay'
import { client, serve, type CallInfo } from '@settee/rpc'
import { until } from '@settee/test-support/until'
import { transactions } from '@settee/tx'
import { createApp } from '../../src/application.ts'
import { startApplication } from './bank.ts'
import { call } from './nodes.ts'
import type { SitePlane } from './site-planes.ts'

const methods = {
  charge: method<string, void>({ timeoutMs: 30_000 }),
  confirmCharge: method<string, void>(),
  cancelCharge: method<string, void>(),
}
const tcc = [{ try: 'charge', confirm: 'confirmCharge', cancel: 'cancelCharge' }]

export class NetworkSite {
  /** Its first name, which also names its service and its topic. */
  readonly label: string
  name: string
  readonly formerNames = new Set<string>()
  /** Its certificates. */
  holder: TestSite
  /** Further fields of its entry in the files of the other sites. */
  entry: FileFields = {}
  readonly plane: SitePlane
  running: TestGateway | undefined
  context!: AppContext
  /** Runs after a step of its provider has committed, and before the response. */
  afterStep: ((phase: string) => void) | undefined
  readonly #database = new DatabaseSync(':memory:')

  constructor(stack: AsyncDisposableStack, name: string, plane: SitePlane) {
    this.label = this.name = name
    this.holder = new TestSite(stack, name)
    this.plane = plane
    stack
      .use(this.#database)
      .exec(`${pendingActionDdl('sqlite')}; CREATE TABLE steps (name, phase)`)
  }

  get contract() {
    return defineContract(`${this.label}.Account`, methods)
  }

  async startApplication(stack: AsyncDisposableStack): Promise<void> {
    const database = this.#database
    const note = (phase: string) => (order: string) =>
      void database.prepare('INSERT INTO steps VALUES (?, ?)').run(order, phase)
    const handlers = fromContext((ctx) => {
      const action = gatewayTcc(ctx, database, {
        try: note('try'),
        confirm: note('confirm'),
        cancel: note('cancel'),
      })
      const run = (phase: keyof typeof action) => (text: string, info: CallInfo) =>
        action[phase](text, info).then(() => this.afterStep?.(phase))
      return { charge: run('try'), confirmCharge: run('confirm'), cancelCharge: run('cancel') }
    })
    const app = createApp({ name: 'app' }).use(serve(this.contract, handlers))
    this.context = (await startApplication(stack, app, [`--url=${this.plane.url}`])).context
  }

  /** The steps that its provider has committed for an order, such as `try cancel`. */
  stepsOf(order: string): string {
    const rows = this.#database
      .prepare('SELECT phase FROM steps WHERE name = ? ORDER BY rowid')
      .all(order)
    return rows.map(({ phase }) => String(phase)).join(' ')
  }

  begin(): Promise<string> {
    const begin = () => transactions(this.context).begin({ name: 'purchase', timeoutMs: 3_600_000 })
    return until(() => begin().catch(() => {}), { intervalMs: 50 })
  }

  /** One attempt of a try. @param id its idempotency key; empty for none. */
  charge(at: NetworkSite, xid: string, order: string, id: string = order): Promise<void> {
    const charge = () => client(this.context, at.contract).charge(order)
    return runWithContext({ xid }, () => (id === '' ? charge() : withIdempotencyKey(id, charge)))
  }

  /** Repeats the try until it succeeds. */
  async reserve(at: NetworkSite, xid: string, order: string): Promise<void> {
    let failure: unknown
    const attempt = () =>
      this.charge(at, xid, order).then(
        () => true,
        (error: unknown) => void (failure = error),
      )
    await until(attempt, { intervalMs: 200 }).catch(() => Promise.reject(failure))
  }

  /** Asks for an outcome, and does not wait for it. */
  async end(xid: string, outcome: 'commit' | 'rollback'): Promise<void> {
    const isDecided = async () => (await this.stateOf(xid)) !== 'active'
    const ask = () =>
      void transactions(this.context)
        [outcome](xid)
        .catch(() => {})
    ask()
    await until(isDecided, { intervalMs: 100, onPoll: ask })
  }

  /** `unknown` if a restore has removed the transaction. It also cuts the coordinator's backoff short. */
  async stateOf(xid: string): Promise<string> {
    const path = `/tx/transactions/${encodeURIComponent(xid)}`
    const { state } = await call<{ state: string }>(this.plane.leader, `GET ${path}`).catch(() => ({
      state: 'unknown',
    }))
    if (!/^(active|unknown|committed|rolledBack)$/.test(state))
      await call(this.plane.leader, `POST ${path}/retry`, {}).catch(() => {})
    return state
  }

  async send(id: string): Promise<void> {
    const message = { ...blankEnvelope, topic: this.label, id, body: Buffer.from(id) }
    const send = async () => brokerOf(this.plane.leader.context).send(message)
    await until(() => send().catch(() => {}), { intervalMs: 50 })
  }

  /** The messages that have arrived from a site. */
  async received(from: NetworkSite): Promise<Envelope[]> {
    const { store, state } = brokerOf(this.plane.leader.context)
    const topic = state.topics.get(`from-${from.label}`)
    if (topic === undefined) return []
    const offsets = Array.from({ length: topic.end }, (_, offset) => offset)
    await store.durable()
    return (await store.messagesAt(topic, offsets)) as Envelope[]
  }

  /** The incidents of its gateway, each as `KIND SITE`. */
  incidents(): string[] {
    const incidents = this.running?.gateway.incidents() ?? []
    return incidents.map(({ kind, values }) => `${kind} ${values['site']}`)
  }

  /** What is in flight is lost. The links open again by themselves. */
  cutLinks(): void {
    for (const { links } of this.running?.gateway.links.sites.values() ?? [])
      for (const link of links) link.close('the test has cut it')
  }
}

export type Route = readonly [from: NetworkSite, to: NetworkSite]

export class SiteNetwork {
  /** A site dials those after it. */
  sites: readonly NetworkSite[]
  routes: readonly Route[]

  constructor(sites: readonly NetworkSite[], routes: readonly Route[]) {
    this.sites = sites
    this.routes = routes
  }

  /** Starts or restarts the gateways of `sites`, and gives the other gateways their new files. */
  async restart(...sites: readonly NetworkSite[]): Promise<void> {
    for (const site of sites) await site.running?.app.stop()
    for (const site of this.sites.toReversed()) {
      if (sites.includes(site))
        site.running = await site.holder.startGateway(this.#fileOf(site), site.plane)
      else {
        const refusal = await site.running!.update(this.#fileOf(site))
        if (refusal !== undefined) throw new Error(refusal)
      }
    }
  }

  rename(site: NetworkSite, name: string): Promise<void> {
    site.formerNames.add(site.name)
    site.name = name
    return this.restart(site)
  }

  swapNames(one: NetworkSite, other: NetworkSite): Promise<void> {
    for (const site of [one, other]) site.formerNames.add(site.name)
    ;[one.name, other.name] = [other.name, one.name]
    return this.restart(one, other)
  }

  async stopGateways(): Promise<void> {
    await Promise.all(this.sites.map(async ({ running }) => running?.app.stop()))
  }

  #fileOf(site: NetworkSite): FileFields {
    const targets = this.routes.flatMap(([from, to]) => (from === site ? to : []))
    const sources = this.routes.flatMap(([from, to]) => (to === site ? from : []))
    const entryOf = (other: NetworkSite) => {
      const isDialed = this.sites.indexOf(other) > this.sites.indexOf(site)
      const dial = isDialed ? other.running!.gateway.links.address : undefined
      return [other.name, other.holder.entry({ dial, ...other.entry })] as const
    }
    const importsOf = (other: NetworkSite) => ({
      services: targets.includes(other) ? [`${other.label}.Account`] : [],
      topics: sources.includes(other) ? [{ name: other.label, as: `from-${other.label}` }] : [],
    })
    const others = [...new Set([...targets, ...sources])]
    const namesOf = (list: readonly NetworkSite[]) => list.map(({ name }) => name)
    return {
      site: site.name,
      listen: 0,
      sites: Object.fromEntries(others.map(entryOf)),
      exports: {
        services:
          sources.length === 0 ? {} : { [`${site.label}.Account`]: { to: namesOf(sources), tcc } },
        topics: targets.length === 0 ? {} : { [site.label]: namesOf(targets) },
      },
      imports: Object.fromEntries(others.map((other) => [other.name, importsOf(other)])),
    }
  }
}
