/**
 * Combines renames, restores, leader changes and lost responses at random, while TCC actions and
 * messages are pending between three sites. A seed fixes the steps, but not their timing.
 */
import assert from 'node:assert/strict'
import { createSeededRandom, messageOf, type Random } from '@settee/kit'
import { until } from '@settee/test-support/until'
import { NetworkSite, SiteNetwork, type Route } from './site-network.ts'
import { startClusterPlane, startSinglePlane } from './site-planes.ts'

export interface FaultOptions {
  readonly seed: number
  readonly stepCount: number
  /** With it, one site has two nodes. */
  readonly databaseUrl?: string | undefined
}

/** A purchase or a message. */
interface Work {
  readonly name: string
  readonly from: NetworkSite
  /** The step in which it was begun. */
  readonly step: number
  /** Whether its site has been restored to a time before it. */
  isForgotten: boolean
}

interface Purchase extends Work {
  readonly to: NetworkSite
  readonly xid: string
  outcome: 'commit' | 'rollback' | undefined
}

interface Backup {
  readonly step: number
  readonly restore: () => Promise<void>
}

// Each of the many applications in this process adds a listener for the exit.
process.setMaxListeners(50)

/**
 * Resolves to the steps, one in each line.
 * @param replay the command that runs this seed again.
 */
export async function runFaults(options: FaultOptions, replay: string): Promise<string> {
  await using stack = new AsyncDisposableStack()
  const scenario = await FaultScenario.start(stack, options)
  try {
    for (let step = 1; step <= options.stepCount; step++) await scenario.runStep(step)
    await scenario.check()
    return scenario.log.join('\n')
  } catch (cause) {
    const steps = scenario.log.join('\n')
    throw new Error(`${messageOf(cause)}\n${steps}\nreplay with: ${replay}`, { cause })
  } finally {
    await scenario.network.stopGateways()
  }
}

class FaultScenario {
  readonly network: SiteNetwork
  readonly log: string[] = []
  readonly #random: Random
  readonly #purchases: Purchase[] = []
  readonly #messages: Work[] = []
  readonly #backups = new Map<NetworkSite, Backup[]>()
  /** The last step in which each site was restored. */
  readonly #restoredAt = new Map<NetworkSite, number>()
  /** Each is `LABEL KIND LABEL`: who has reported what about whom. A restore may remove an incident. */
  readonly #incidents = new Set<string>()
  #step = 0

  static async start(stack: AsyncDisposableStack, options: FaultOptions): Promise<FaultScenario> {
    const { seed, databaseUrl } = options
    const sites: NetworkSite[] = []
    for (const [index, name] of ['shop', 'post', 'bank'].entries()) {
      const isCluster = databaseUrl !== undefined && index === seed % 3
      const plane = await (isCluster
        ? startClusterPlane(stack, databaseUrl)
        : startSinglePlane(stack))
      sites.push(new NetworkSite(stack, name, plane))
    }
    const [shop, post, bank] = sites as [NetworkSite, NetworkSite, NetworkSite]
    const routes: Route[] = [
      [shop, bank],
      [shop, post],
      [post, bank],
    ]
    const scenario = new FaultScenario(new SiteNetwork(sites, routes), createSeededRandom(seed))
    // This backup is older than the identities.
    await scenario.#backUp(scenario.#pick(sites))
    for (const site of sites) await site.startApplication(stack)
    await scenario.network.restart(...sites)
    stack.adopt(
      setInterval(() => scenario.#noteIncidents(), 50),
      clearInterval,
    )
    return scenario
  }

  private constructor(network: SiteNetwork, random: Random) {
    this.network = network
    this.#random = random
  }

  /** Each step begins some work, may end earlier work, and then causes a fault. */
  async runStep(step: number): Promise<void> {
    this.#step = step
    const route = this.#pick(this.network.routes)
    await this.#purchase(route)
    for (const [from] of [route, this.#pick(this.network.routes)]) await this.#send(from)
    const open = this.#purchases.filter((one) => one.outcome === undefined && !one.isForgotten)
    const [purchase, dice] = [this.#pick(open), this.#random.below(4)]
    // The new purchase stays pending during the fault.
    if (dice < 3 && purchase.step < step)
      await this.#end(purchase, dice === 0 ? 'commit' : 'rollback')
    await this.#causeFault(this.#pick(route))
  }

  async check(): Promise<void> {
    for (const purchase of this.#purchases) {
      const outcome = purchase.outcome ?? this.#pick(['commit', 'rollback'] as const)
      await this.#end(purchase, outcome)
    }
    for (const purchase of this.#purchases) await this.#checkPurchase(purchase)
    this.#step++
    for (const route of this.network.routes) await this.#checkMessages(route)
  }

  async #causeFault(site: NetworkSite): Promise<void> {
    const { network } = this
    const other = this.#pick(network.sites.filter((one) => one !== site))
    const taken = network.sites.map(({ name }) => name)
    const name = this.#pick(
      ['shop', 'post', 'bank', 'mall', 'fund'].filter((one) => !taken.includes(one)),
    )
    const backups = this.#backups.get(site) ?? []
    const backup = backups[this.#random.below(backups.length || 1)]
    const faults: Record<string, () => unknown> = {
      [`is renamed to ${name}`]: () => network.rename(site, name),
      [`swaps names with ${other.label}`]: () => network.swapNames(site, other),
      'changes its leader': () => site.plane.failOver(),
      'loses its links': () => site.cutLinks(),
      'is backed up': () => this.#backUp(site),
      ...(backup && {
        [`is restored to step ${backup.step}`]: () => this.#restore(site, backup, false),
        [`is restored to step ${backup.step}, with a new gateway`]: () =>
          this.#restore(site, backup, true),
      }),
    }
    const [text, cause] = this.#pick(Object.entries(faults))
    this.log.push(`${this.#step}: ${site.label} ${text}`)
    await cause()
  }

  async #backUp(site: NetworkSite): Promise<void> {
    const restore = await site.plane.backUp?.()
    if (restore === undefined) return
    this.#backups.set(site, [...(this.#backups.get(site) ?? []), { step: this.#step, restore }])
  }

  async #restore(site: NetworkSite, backup: Backup, hasNewGateway: boolean): Promise<void> {
    this.#noteIncidents()
    if (hasNewGateway) await site.running!.app.stop()
    await backup.restore()
    if (hasNewGateway) await this.network.restart(site)
    this.#restoredAt.set(site, this.#step)
    this.#backups.set(
      site,
      this.#backups.get(site)!.filter(({ step }) => step <= backup.step),
    )
    for (const work of [...this.#purchases, ...this.#messages])
      work.isForgotten ||= work.from === site && work.step > backup.step
  }

  /** The response of the try is lost on the link, or on its last hop, or not at all. */
  async #purchase([from, to]: Route): Promise<void> {
    const [name, xid, dice] = [`order-${this.#step}`, await from.begin(), this.#random.below(3)]
    this.log.push(`${this.#step}: ${from.label} tries ${name} at ${to.label}, loss ${dice}`)
    this.#purchases.push({
      name,
      from,
      to,
      xid,
      step: this.#step,
      isForgotten: false,
      outcome: undefined,
    })
    if (dice === 1) this.#loseResponse(to)
    await from.reserve(to, xid, name)
    if (dice === 2) await from.reserve(to, xid, name)
  }

  async #end(purchase: Purchase, outcome: 'commit' | 'rollback'): Promise<void> {
    this.log.push(`${this.#step}: ${outcome} of ${purchase.name}`)
    if (this.#random.below(3) === 0) this.#loseResponse(purchase.to)
    purchase.outcome = outcome
    await purchase.from.end(purchase.xid, outcome)
  }

  #loseResponse(site: NetworkSite): void {
    site.afterStep = () => {
      site.afterStep = undefined
      site.cutLinks()
    }
  }

  async #send(from: NetworkSite): Promise<string> {
    const name = `message-${this.#messages.length}`
    this.#messages.push({ name, from, step: this.#step, isForgotten: false })
    await from.send(name)
    return name
  }

  async #checkPurchase({
    name,
    from,
    to,
    xid,
    step,
    outcome,
    isForgotten,
  }: Purchase): Promise<void> {
    const ended = outcome === 'commit' ? 'try confirm' : 'try cancel'
    const isSettled = async (): Promise<boolean> => {
      const [state, steps] = [await from.stateOf(xid), to.stepsOf(name)]
      assert.ok(ended.startsWith(steps) && steps !== '', `${name} has the steps "${steps}"`)
      // The other site keeps the evidence of a restore, so two restores can hide it.
      if (isForgotten && (steps === ended || (this.#restoredAt.get(to) ?? 0) >= step)) return true
      if (isForgotten) return this.#hasReported(from, to, 'gatewayActionsLost')
      if (this.#hasReported(to, from, 'exportedActionMisplaced')) await this.#stateNames(from, to)
      if (!/^(committed|rolledBack)$/.test(state)) return false
      assert.equal(steps, ended, `${name} is ${state}, but has the steps "${steps}"`)
      return true
    }
    await until(isSettled, { intervalMs: 100, what: `the end of ${name}` })
  }

  /** Does what the incident asks for. Only a restore may make that necessary. */
  async #stateNames(site: NetworkSite, at: NetworkSite): Promise<void> {
    assert.ok(this.#restoredAt.has(at), `${at.label} refuses a former name of ${site.label}`)
    if (site.entry['formerNames'] !== undefined) return
    this.log.push(`${site.label} gets formerNames`)
    site.entry = { formerNames: [...site.formerNames] }
    await this.network.restart()
  }

  async #checkMessages([from, to]: Route): Promise<void> {
    const last = await this.#send(from)
    const read = async () =>
      (await to.received(from)).map(({ body }) => Buffer.from(body).toString())
    const what = `the messages from ${from.label} to ${to.label}`
    await until(async () => (await read()).includes(last), { intervalMs: 50, what })
    const arrived = await read()
    const sent = this.#messages.filter((one) => one.from === from)
    assert.deepEqual(arrived, [...new Set(arrived)], `${what} are doubled: ${arrived.join()}`)
    if (
      this.#restoredAt.has(to) &&
      ['Gap', 'Diverged'].some((kind) => this.#hasReported(from, to, `gatewayExport${kind}`))
    )
      return
    const expected = sent.filter((one) => !one.isForgotten || arrived.includes(one.name))
    assert.deepEqual(
      arrived,
      expected.map(({ name }) => name),
      `${what} are ${arrived.join()}`,
    )
  }

  #hasReported(site: NetworkSite, about: NetworkSite, kind: string): boolean {
    this.#noteIncidents()
    return this.#incidents.has(`${site.label} ${kind} ${about.label}`)
  }

  #noteIncidents(): void {
    const { sites } = this.network
    for (const site of sites) {
      for (const [kind, name] of site.incidents().map((text) => text.split(' ')))
        this.#incidents.add(
          `${site.label} ${kind} ${sites.find((one) => one.name === name)?.label}`,
        )
    }
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)]!
  }
}
