/** Reads the incidents of all nodes throughout a scenario, as an operator's monitoring would. */
import assert from 'node:assert/strict'
import type { Incident } from '@settee/boot/internal/api'
import { sleep } from '@settee/kit'
import { onCleanUp } from '@settee/test-support/owner'
import type { Installation, Node } from './installation.ts'
import { eventually, poll } from './poll.ts'

export interface Sighting {
  readonly incident: Incident
  /** Values of `performance.now()`. */
  readonly firstAtMs: number
  lastAtMs: number
}

const intervalMs = 400
const requestTimeoutMs = 3000
/** An incident of the database opens about 5 s after its cause begins. */
const maxDelayMs = 40_000

export class IncidentWatch {
  /** By `MODULE/KIND`. */
  readonly sightings = new Map<string, Sighting>()
  readonly #installation: Installation
  #isWatching = true

  constructor(installation: Installation) {
    this.#installation = installation
    const watching = installation.nodes.map((node) => this.#watch(node))
    onCleanUp(installation.owner, () => {
      this.#isWatching = false
      return Promise.all(watching)
    })
  }

  /**
   * Waits until an incident of this `MODULE/KIND` has been seen. It also resolves if none comes, so
   * that the fault ends and the features still run.
   */
  async allowTimeFor(kind: string): Promise<void> {
    await poll(kind, () => this.sightings.has(kind), maxDelayMs).catch(() => {})
  }

  list(node?: Node): Promise<Incident[]> {
    return this.#installation.get<Incident[]>('/system/incidents', node, requestTimeoutMs)
  }

  async untilNone(): Promise<void> {
    await eventually('all incidents have ended', async () => {
      for (const node of this.#installation.nodes) {
        const open = (await this.list(node)).map(({ id, message }) => `${id}: ${message}`)
        assert.deepEqual(open, [])
      }
    })
  }

  async #watch(node: Node): Promise<void> {
    while (this.#isWatching) {
      for (const incident of await this.list(node).catch(() => [])) {
        const [key, atMs] = [`${incident.module}/${incident.kind}`, performance.now()]
        const sighting = this.sightings.get(key) ?? { incident, firstAtMs: atMs, lastAtMs: atMs }
        sighting.lastAtMs = atMs
        this.sightings.set(key, sighting)
      }
      await sleep(intervalMs)
    }
  }
}
