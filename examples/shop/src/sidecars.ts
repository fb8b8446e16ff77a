/**
 * The sidecars of `--mesh`. Each service of a purchase publishes the address of its sidecar, and the
 * order service also makes its calls through its own:
 *
 *     buyer ─► sidecar ─► order ─► sidecar ─┬─► sidecar ─► stock
 *                                           └─► sidecar ─► account
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { sleep } from '@settee/kit'
import type { ServiceName } from './contracts.ts'
import { setteeScript, type ControlPlane } from './control-plane.ts'
import { serviceNames } from './databases.ts'
import { startProcess, type Reporter, type RunningProcess } from './processes.ts'
import type { Check, CheckResults } from './checks.ts'

export interface SidecarsOptions {
  readonly controlPlane: ControlPlane
  readonly folder: string
  readonly onProgress: Reporter
}

interface Sidecar {
  readonly service: ServiceName
  readonly ports: Readonly<Record<'service' | 'inbound' | 'outbound' | 'metrics', number>>
  process?: RunningProcess
}

/** The parts of a sidecar's `/status` that the audit reads. */
interface Status {
  readonly routes: readonly { readonly requestCount: number }[]
  readonly upgrade: { readonly generation: number }
}

/** The interval between purchases during an upgrade, in ms, so that they last until it has ended. */
const paceMs = 200

export class Sidecars {
  readonly #options: SidecarsOptions
  readonly #sidecars: Sidecar[] = []
  #upgrades: Promise<unknown> | undefined
  #turn = Promise.resolve()
  #startedUpgradeCount = 0
  /** Of the processes that have been replaced, until their upgrade began. */
  #earlierRequestCount = 0

  constructor(options: SidecarsOptions) {
    this.#options = options
  }

  get processes(): readonly RunningProcess[] {
    return this.#sidecars.flatMap(({ process }) => process ?? [])
  }

  async start(): Promise<void> {
    for (const service of serviceNames) {
      const ports = {
        service: await freePort(),
        inbound: await freePort(),
        outbound: await freePort(),
        metrics: await freePort(),
      }
      this.#sidecars.push({ service, ports })
      await writeFile(this.#pathOf(service, 'json'), JSON.stringify(configOf(service, ports)))
    }
    await this.#startAll()
  }

  /** The settings with which a service uses its sidecar; none if it has no sidecar. */
  envOf(instance: string): Record<string, string> {
    const ports = this.#sidecars.find(({ service }) => service === instance)?.ports
    if (ports === undefined) return {}
    return {
      SETTEE_RPC_PORT: String(ports.service),
      SETTEE_RPC_ADVERTISE: `127.0.0.1:${ports.inbound}`,
      ...(instance === 'order' && { SETTEE_RPC_SIDECAR: `127.0.0.1:${ports.outbound}` }),
    }
  }

  /** Replaces each sidecar with a new process, which takes over its connections. */
  async upgrade(): Promise<void> {
    const run = async (): Promise<void> => {
      this.#earlierRequestCount += countRequests(await this.#readStatuses())
      for (const old of this.processes) old.expectExit()
      this.#startedUpgradeCount += this.#sidecars.length
      await this.#startAll()
    }
    await (this.#upgrades = run().finally(() => (this.#upgrades = undefined)))
  }

  /** Resolves when the next purchase may start. */
  pace(): Promise<void> {
    return (this.#turn = this.#turn.then(() => this.#upgrades && sleep(paceMs)))
  }

  async audit(committedCount: number): Promise<CheckResults> {
    const statuses = await this.#readStatuses()
    const meshUpgrades = statuses.reduce((sum, { upgrade }) => sum + upgrade.generation - 1, 0)
    const requestCount = this.#earlierRequestCount + countRequests(statuses)
    const checks: Check[] = [
      ['requests through sidecars, at least', String(requestCount), requestCount >= committedCount],
      ['sidecars upgraded', String(meshUpgrades), meshUpgrades === this.#startedUpgradeCount],
    ]
    return { checks, counts: { meshUpgrades } }
  }

  async stop(): Promise<void> {
    await this.#upgrades?.catch(() => {})
    await Promise.all(this.processes.map((one) => one.stop()))
  }

  async #startAll(): Promise<void> {
    const starts = this.#sidecars.map(async (sidecar) => {
      sidecar.process = await this.#startProcess(sidecar)
    })
    // If one fails, wait for the others too, so that `stop` knows their processes.
    await Promise.allSettled(starts)
    await Promise.all(starts)
  }

  #startProcess({ service, ports }: Sidecar): Promise<RunningProcess> {
    const { controlPlane, folder, onProgress } = this.#options
    return startProcess({
      name: `${service} sidecar`,
      onProblem: onProgress,
      script: setteeScript,
      args: [
        'mesh',
        'run',
        this.#pathOf(service, 'json'),
        `--name=${service}-sidecar`,
        `--upgrade-socket=${this.#pathOf(service, 'sock')}`,
        `--metrics-address=127.0.0.1:${ports.metrics}`,
      ],
      env: {
        ...controlPlane.env,
        SETTEE_CONFIG_COPY_DIR: join(folder, 'copies', `${service}-sidecar`),
      },
    })
  }

  #readStatuses(): Promise<Status[]> {
    const read = async ({ ports }: Sidecar): Promise<Status> =>
      (await (await fetch(`http://127.0.0.1:${ports.metrics}/status`)).json()) as Status
    return Promise.all(this.#sidecars.map(read))
  }

  #pathOf(service: ServiceName, extension: string): string {
    return join(this.#options.folder, `${service}.${extension}`)
  }
}

function configOf(service: ServiceName, ports: Sidecar['ports']): object {
  const inbound = { address: ports.inbound, to: service }
  if (service !== 'order')
    return { listeners: { inbound }, upstreams: { [service]: ports.service } }
  return {
    listeners: { inbound, outbound: { address: ports.outbound, to: 'services' } },
    upstreams: { order: ports.service, services: 'registry' },
  }
}

function countRequests(statuses: readonly Status[]): number {
  return statuses.flatMap(({ routes }) => routes).reduce((sum, one) => sum + one.requestCount, 0)
}
