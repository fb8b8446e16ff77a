/** The module that runs a gateway in a process. */
import { defineModule } from '@settee/boot/internal'
import type { AppContext, Incident, Module, ModuleInstance } from '@settee/boot/internal'
import { messageOf, type Config, type ConfigSchema } from '@settee/kit/internal'
import { FileWatch } from '@settee/kit/internal/file-watch'
import { findValidityDelayMs } from '@settee/wire/internal/secure'
import { registrySettings } from '@settee/rpc/internal/registry'
import type { GatewayReport } from './api.ts'
import { createAudit, type AuditLog } from './audit/audit.ts'
import type { Calls } from './calls/calls.ts'
import { createComponents } from './components.ts'
import { tryCertificate } from './config/certificates.ts'
import { readGatewayFile } from './config/file.ts'
import type { GatewayConfig } from './config/model.ts'
import { gatewayError } from './errors.ts'
import { GatewayLinks } from './link/links.ts'
import { metrics } from './metrics.ts'
import { createQuotas } from './policy/quotas.ts'
import { listExpiries, type Expiry } from './status/expiry.ts'
import { GatewayIncidents } from './status/incidents.ts'
import { buildReport } from './status/report.ts'
import type { GatewayComponent, GatewayContext, Quotas } from './types.ts'

export const gatewaySettings = {
  file: {
    type: 'string',
    default: '',
    summary:
      'YAML or JSON file with the sites, exports and imports; the same as the argument FILE.',
  },
  name: {
    type: 'string',
    default: 'gateway',
    summary: 'Name of the gateway in traces, the registry and the console.',
  },
  'check-every': {
    type: 'durationMs',
    default: 1000,
    summary:
      'Interval at which the file and its certificates are checked for changes; 0 means only on SIGHUP.',
  },
  'link-timeout': {
    type: 'durationMs',
    default: 5000,
    summary: 'How long another gateway may be silent before its link is closed; at least 100ms.',
  },
} as const satisfies ConfigSchema

type GatewaySettings = Config<typeof gatewaySettings>
type CreateComponents = (gateway: GatewayContext) => readonly GatewayComponent[]

const minLinkTimeoutMs = 100

/** @param components replaces the components, for a test of some of them. */
export function gatewayModule(components: CreateComponents = createComponents): Module {
  return defineModule({
    name: 'gateway',
    summary: 'Runs the gateway to other sites.',
    settings: gatewaySettings,
    topLevelSettings: registrySettings,
    create: (ctx, settings) => new Gateway(ctx, settings, components),
  })
}

/** Returns the gateway of a process that uses {@link gatewayModule}. */
export function gatewayOf({ modules }: AppContext): Gateway {
  return modules.map(({ instance }) => instance).find((one) => one instanceof Gateway)!
}

export class Gateway implements ModuleInstance, GatewayContext {
  readonly ctx: AppContext
  config: GatewayConfig
  readonly links: GatewayLinks
  readonly audit: AuditLog
  readonly quotas: Quotas
  readonly components: readonly GatewayComponent[]
  /** When the configuration was put into force, in ms since the epoch. */
  appliedAt: number
  /** Set while the file has a configuration that was refused. */
  refusal: { readonly reason: string; readonly at: number } | undefined
  readonly #settings: GatewaySettings
  readonly #files = new FileWatch(() => badConfig('a file has changed while it was being read'))
  readonly #incidents = new GatewayIncidents(this)
  #expiries: readonly Expiry[]
  #lastChange: Promise<unknown> = Promise.resolve()
  /** Set while the gateway is running. */
  #stopWatching: (() => void) | undefined
  #retryTimer: { cancel(): void } | undefined
  #closing: Promise<void> | undefined

  constructor(ctx: AppContext, settings: GatewaySettings, components: CreateComponents) {
    if (settings['link-timeout'] < minLinkTimeoutMs)
      throw badConfig(`--gateway.link-timeout must be at least ${minLinkTimeoutMs}ms`)
    this.ctx = ctx
    this.#settings = settings
    // The components are created here, because only now can they add shared clients to the process.
    this.config = this.#read()
    this.#expiries = listExpiries(this.config)
    this.appliedAt = ctx.clock.now()
    this.audit = createAudit(this)
    this.quotas = createQuotas(this)
    this.links = new GatewayLinks(ctx, this.audit, settings['link-timeout'])
    this.components = components(this)
    metrics.register(ctx.meter, {
      settee_gateway_config_refused: () => Number(this.refusal !== undefined),
      settee_gateway_certificate_remaining_seconds: () =>
        (this.#expiries[0]!.expiresAt - ctx.clock.now()) / 1000,
    })
  }

  get listeners(): NonNullable<ModuleInstance['listeners']> {
    const local = this.components.find((one): one is Calls => 'localAddress' in one)?.localAddress
    const addresses = { 'gateway links': this.links.address, 'imported services': local }
    return Object.entries(addresses).flatMap(([protocol, address]) =>
      address === undefined ? [] : [{ address, protocol, connectionCount: 0 }],
    )
  }

  async start(): Promise<void> {
    try {
      await this.audit.start()
      await this.#tryCertificate(this.config, undefined)
      await this.#apply(this.config)
    } catch (error) {
      await this.stop()
      throw error
    }
    const intervalMs = this.#settings['check-every']
    this.#stopWatching = this.#files.start(this.ctx.clock, intervalMs, () => this.reload())
  }

  /** Reads the files again. Resolves to the reason why they were refused, or to undefined. */
  reload(): Promise<string | undefined> {
    const reload = this.#lastChange.then(() => this.#reloadNow())
    this.#lastChange = reload
    return reload
  }

  notReadyReason(): string | undefined {
    return this.audit.problem
  }

  report(): GatewayReport {
    return buildReport(this)
  }

  incidents(): Omit<Incident, 'module'>[] {
    const own = this.#incidents.list(this.#expiries, this.ctx.clock.now())
    return [...own, ...this.components.flatMap((component) => component.incidents?.() ?? [])]
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#closeComponents())
  }

  async stop(): Promise<void> {
    await this.close()
    await this.links.stop()
    await this.audit.close()
  }

  async #closeComponents(): Promise<void> {
    this.#stopWatching?.()
    this.#stopWatching = undefined
    await this.#lastChange
    this.#retryTimer?.cancel()
    this.links.withdraw()
    for (const component of this.components) {
      await component.close().catch((error: unknown) => {
        this.ctx.log.error(`a component of the gateway could not be closed: ${messageOf(error)}`)
      })
    }
  }

  #read(): GatewayConfig {
    return this.#files.track((onPath) => readGatewayFile(this.#settings.file, onPath))
  }

  async #reloadNow(): Promise<string | undefined> {
    if (this.#stopWatching === undefined) return 'the gateway is not running'
    const { clock, log } = this.ctx
    const previous = this.config
    this.#retryTimer?.cancel()
    try {
      const config = this.#read()
      checkChange(previous, config)
      await this.#tryCertificate(config, previous)
      await this.#apply(config)
      this.appliedAt = clock.now()
      this.refusal = undefined
      log.info(`the configuration of ${this.#settings.file} is in force`)
    } catch (error) {
      const reason = messageOf(error)
      this.refusal = { reason, at: this.refusal?.at ?? clock.now() }
      log.error(
        `the new configuration is refused with its revocations, and the previous one stays in force: ${reason}`,
      )
      const delayMs = findValidityDelayMs(error)
      if (delayMs !== undefined) this.#retryTimer = clock.after(delayMs, () => void this.reload())
      if (this.config !== previous) await this.#apply(previous).catch(this.ctx.fail)
    }
    return this.refusal?.reason
  }

  async #tryCertificate(config: GatewayConfig, current: GatewayConfig | undefined): Promise<void> {
    for (const problem of await tryCertificate(config, current))
      this.ctx.log.warn(`links are likely to fail with tls.cert: ${problem}`)
  }

  /** A revocation takes effect at once, and an export is offered only when it can be served. */
  async #apply(config: GatewayConfig): Promise<void> {
    this.config = config
    this.#expiries = listExpiries(config)
    this.links.setTrust(config)
    for (const component of this.components) await component.configure()
    await this.links.announce()
  }
}

/** Other sites and local callers depend on these values, so they cannot change under them. */
function checkChange(previous: GatewayConfig, next: GatewayConfig): void {
  for (const key of ['site', 'listen', 'local'] as const) {
    if (JSON.stringify(previous[key]) !== JSON.stringify(next[key]))
      throw badConfig(`${key} cannot change while the gateway runs; revert it, or restart`)
  }
}

function badConfig(message: string): Error {
  return gatewayError('SETTEE_GATEWAY_BAD_CONFIG', message)
}
