/**
 * Crosses recoveries with all features. Each recovery is one test, on servers and nodes of its own:
 *
 *     work ─► fault, under load ─► recovery ─► work ─► use each feature ─► verify each feature
 */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { sleep } from '@settee/kit'
import { onCleanUp } from '@settee/test-support/owner'
import { Client, type Loss } from './client.ts'
import { startDatabase, type Product } from './database.ts'
import { features } from './features.ts'
import { IncidentWatch } from './incident-watch.ts'
import { Installation } from './installation.ts'
import { copyDatabase } from './older-copy.ts'
import { eventually } from './poll.ts'
import { mainDatabase, type Fault, type Recovery, type Scenario } from './recoveries.ts'
import { reportLogs, reportObservations, type FaultTimes } from './report.ts'

export interface Topology {
  readonly product: Product
  readonly nodeCount: number
  readonly partitionCount: number
  readonly store?: 'database'
}

/** A fault lasts this much longer than its incident needs to open, so that symptoms can appear. */
const holdMs = 4000

export function testRecoveries(topology: Topology, recoveries: readonly Recovery[]): void {
  const nodes = topology.nodeCount === 1 ? 'one node' : `${topology.nodeCount} nodes`
  const store = topology.store ? ', messages in the database' : ''
  for (const recovery of recoveries) {
    test(`${topology.product}, ${nodes}${store}: all features work after ${recovery.name}`, async (t) => {
      const database = await startDatabase(t, topology.product, recovery.hasStandby ?? false)
      const { databases = Array<string>(topology.partitionCount).fill(mainDatabase) } = recovery
      for (const name of new Set(databases)) await database.create(name)
      const installation = new Installation(t, database, { ...topology, databases })
      const fault = await recovery.arrange(installation)
      await installation.install()
      await new Run(t, installation, recovery).run(fault)
    })
  }
}

class Run implements Scenario {
  readonly incidents: IncidentWatch
  readonly #t: TestContext
  readonly #installation: Installation
  readonly #recovery: Recovery
  #clients: Client[] = []
  #copy: { restore(): Promise<void>; atMs: number } | undefined
  #loss: Loss | undefined
  #hasFailed = false

  constructor(t: TestContext, installation: Installation, recovery: Recovery) {
    this.#t = t
    this.#installation = installation
    this.#recovery = recovery
    this.incidents = new IncidentWatch(installation)
  }

  async run(fault: Fault): Promise<void> {
    try {
      await this.#leaveFirstWork()
      const times = await this.#runUnderLoad(fault)
      await this.#checkRecovery(fault)
      await this.#checkFeatures('works', 'use')
      await this.#conclude(fault)
      reportObservations(this.#t, this.#clients, this.incidents, times)
      await this.#checkFeatures('nothing is lost', 'verify')
    } catch (error) {
      this.#hasFailed = true
      throw error
    } finally {
      if (this.#hasFailed) reportLogs(this.#t, this.#installation)
    }
  }

  async untilIncident(): Promise<void> {
    await this.incidents.allowTimeFor(this.#recovery.incident!)
    await sleep(holdMs)
  }

  async restore(): Promise<void> {
    const { databases } = this.#installation
    const partitions = [...databases.keys()].filter((i) => databases[i] === this.#recovery.restores)
    const beganAtMs = performance.now()
    await this.#copy!.restore()
    const endedAtMs = performance.now()
    this.#loss = { partitions, copiedAtMs: this.#copy!.atMs, beganAtMs, endedAtMs }
    const dropped = this.#clients.flatMap((client) => client.listWork(this.#loss).dropped)
    assert.notEqual(dropped.length, 0, 'the restore has dropped no work')
  }

  note(text: string): void {
    this.#t.diagnostic(text)
  }

  async #leaveFirstWork(): Promise<void> {
    this.#clients = await Promise.all(
      Object.entries(features).flatMap(
        ([name, start]) =>
          start(this.#installation)?.then((feature) => new Client(name, feature)) ?? [],
      ),
    )
    await this.#addRound('before')
    await Promise.all(this.#clients.map(async (one) => one.feature.prepare?.(one.listWork())))
    await this.incidents.untilNone()
    const { restores } = this.#recovery
    if (restores === undefined) return
    const restore = await copyDatabase(this.#installation.database, restores)
    this.#copy = { restore, atMs: performance.now() }
    await this.#addRound('uncopied')
  }

  async #runUnderLoad(fault: Fault): Promise<FaultTimes> {
    const stop = new AbortController()
    onCleanUp(this.#t, () => stop.abort())
    const untilAllWork = (sinceMs: number) =>
      eventually('each feature accepts work', () => {
        const idle = this.#clients.filter(
          ({ acknowledged }) => acknowledged.at(-1)!.atMs <= sinceMs,
        )
        assert.deepEqual(
          idle.map(({ name, errors }) => `${name}: ${errors.at(-1)}`),
          [],
        )
      })
    const loads = this.#clients.map((client) => client.runLoad(stop.signal))
    await untilAllWork(performance.now())
    this.incidents.sightings.clear()
    const beganAtMs = performance.now()
    await fault.run(this)
    const endedAtMs = performance.now()
    await untilAllWork(endedAtMs)
    stop.abort()
    await Promise.all(loads)
    await this.#addRound('after')
    return { beganAtMs, endedAtMs }
  }

  async #checkRecovery(fault: Fault): Promise<void> {
    const { incident } = this.#recovery
    await this.#check('no node has exited by itself', () => this.#assertNodesRun())
    if (incident !== undefined) {
      await this.#check(`the incident ${incident} names the cause once`, () =>
        this.incidents.assertNamedOnce(incident),
      )
    }
    // Before the features restart the nodes, which would end any incident.
    if (fault.conclusion === undefined) await this.#checkIncidentsEnd()
  }

  async #checkFeatures(title: string, step: 'use' | 'verify'): Promise<void> {
    for (const client of this.#clients) {
      await this.#check(`${client.name}: ${title}`, () =>
        client.feature[step](client.listWork(this.#loss)),
      )
    }
  }

  async #conclude({ conclusion }: Fault): Promise<void> {
    if (conclusion === undefined) return
    await this.#check(conclusion.name, () => conclusion.run(this))
    await this.#checkIncidentsEnd()
  }

  #checkIncidentsEnd(): Promise<void> {
    return this.#check('the incidents end by themselves', () => this.incidents.untilNone())
  }

  #assertNodesRun(): void {
    for (const { processes } of this.#installation.nodes) {
      const { child, stderr } = processes.at(-1)!
      assert.equal(child.exitCode ?? child.signalCode, null, stderr)
    }
  }

  async #addRound(phase: string): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.addRound(phase)))
  }

  /** A cell of the table. The later cells run even if it fails. */
  async #check(name: string, body: () => unknown): Promise<void> {
    await this.#t.test(name, async () => {
      try {
        await body()
      } catch (error) {
        this.#hasFailed = true
        throw error
      }
    })
  }
}
