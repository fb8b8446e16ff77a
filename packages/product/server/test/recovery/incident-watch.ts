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
  /** The messages of the incidents that were in the same list, by `MODULE/KIND`. */
  readonly others: Map<string, string>
}

const intervalMs = 1000
const requestTimeoutMs = 3000
/** An incident of the database opens about 5 s after its cause begins. */
const maxDelayMs = 40_000
/** The incidents that a failure of the database could cause. */
const symptoms =
  /^(cluster\/(database|twoPrimaries|checkpoint)|job\/(table|journal)|partition\/|\w+\/archive)/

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

  /** The incident was open, and no list had it twice or together with one of its symptoms. */
  assertNamedOnce(kind: string): void {
    const sighting = this.sightings.get(kind)
    assert.ok(sighting, `the incidents were: ${[...this.sightings.keys()].join(', ')}`)
    assert.deepEqual(
      [...sighting.others].filter(([other]) => symptoms.test(other)),
      [],
    )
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
      this.#record(await this.list(node).catch(() => []))
      await sleep(intervalMs)
    }
  }

  #record(incidents: readonly Incident[]): void {
    const atMs = performance.now()
    for (const incident of incidents) {
      const sighting = this.sightings.get(kindOf(incident)) ?? {
        incident,
        firstAtMs: atMs,
        lastAtMs: atMs,
        others: new Map(),
      }
      sighting.lastAtMs = atMs
      this.sightings.set(kindOf(incident), sighting)
      for (const other of incidents)
        if (other !== incident) sighting.others.set(kindOf(other), other.message)
    }
  }
}

function kindOf({ module, kind }: Incident): string {
  return `${module}/${kind}`
}
