/**
 * Sets up strict admission for a process: reloads its certificate, and reports expiry and refused
 * connections.
 */
import { messageOf, type Clock, type Timer } from '@settee/kit/internal'
import { Credentials, refusals, StrictAdmission } from '@settee/wire/internal/secure'
import type { Incident } from './api.ts'
import { badOption } from './errors.ts'
import type { AdmissionConfig, OpenedAdmission } from './admission-settings.ts'
import { metrics } from './metrics.ts'
import { defineModule, type AppContext, type ModuleInstance } from './module.ts'

/**
 * The listeners that check a secret themselves, and refuse to bind beyond loopback without one,
 * and the public API, whose callers have no certificate. Every other listener requires a client
 * certificate, so a new listener is closed by default.
 */
const listenersWithSecret =
  'http http-api observe config mq job partition state nacos nacos-grpc rocketmq remoting xxl'.split(
    ' ',
  )
/** At most one refusal per listener and reason is logged in this time, in ms. */
const logIntervalMs = 10_000
const minCheckMs = 10

export async function openStrictAdmission(
  config: AdmissionConfig,
  hasTls: boolean,
  clock: Clock,
): Promise<OpenedAdmission> {
  const { url, 'tls.cert': cert, 'tls.key': key, 'tls.ca': ca } = config
  if (hasTls && /(^|,)http:/i.test(url)) {
    throw badOption(
      'with TLS each address of --url must begin with https://, or the token would be sent in plaintext',
    )
  }
  const admission = new StrictAdmission({
    credentials: hasTls ? await Credentials.read({ cert, key, ca }) : undefined,
    name: config['tls.name'],
    plaintext: config['allow-plaintext'],
    listenersWithSecret,
    maxConnections: config['admission.max-connections'],
    maxConnectsPerSecond: config['admission.max-connects'],
    maxFailuresPerMinute: config['admission.max-failures'],
    handshakeLimitMs: config['admission.handshake-limit'],
    clock,
  })
  const tlsModule = defineModule({
    name: 'tls',
    summary: 'Reloads renewed certificates.',
    create(ctx) {
      reportRefusals(ctx, admission)
      const intervalMs = Math.max(config['tls.check-every'], minCheckMs)
      return ca === '' ? {} : createRenewalInstance(ctx, admission, intervalMs)
    },
  })
  return { admission, url, modules: [tlsModule] }
}

function reportRefusals({ clock, log, meter }: AppContext, admission: StrictAdmission): void {
  const counters = new Map<string, { count: number; quietUntilMs: number }>()
  admission.onRefused = (reason, listener, ip, detail) => {
    const key = `${listener} ${reason}`
    const counter = counters.get(key) ?? { count: 0, quietUntilMs: -Infinity }
    if (counter.count++ === 0) {
      counters.set(key, counter)
      const read = (): number => counter.count
      metrics.register(meter, { settee_admission_refused_total: read }, { listener, reason })
    }
    if (clock.monotonic() < counter.quietUntilMs) return
    counter.quietUntilMs = clock.monotonic() + logIntervalMs
    log.warn(`${listener} refuses ${ip}: ${refusals[reason]}${detail && ` (${detail})`}`)
  }
}

function createRenewalInstance(
  { clock, log, meter }: AppContext,
  admission: StrictAdmission,
  intervalMs: number,
): ModuleInstance {
  let incidents: readonly Omit<Incident, 'module'>[] = []
  let timer: Timer | undefined
  let isStopped = false
  let hasFailed = false
  const formatExpiry = (): string => new Date(admission.credentials!.expiresAt).toISOString()
  const findOrCreateIncident = (kind: string, message: string, problem = '') => {
    const openIncident = incidents.find((incident) => incident.message === message)
    if (openIncident !== undefined) return openIncident
    log.warn(message)
    const values = { until: formatExpiry(), problem }
    return { id: kind, kind, message, values, since: clock.now(), page: '/' }
  }
  const check = async (): Promise<void> => {
    const currentIncidents = []
    try {
      if (
        await admission.renew((problem) => log.warn(`the new TLS files are taken, but ${problem}`))
      )
        log.info(`the TLS files were reloaded, and are valid until ${formatExpiry()}`)
      hasFailed = false
    } catch (error) {
      const problem = messageOf(error)
      // A single failure is ignored, because the check may have run between the updates of two
      // files that belong together.
      if (hasFailed)
        currentIncidents.push(
          findOrCreateIncident('tlsFiles', `${problem}; the former TLS files stay in use`, problem),
        )
      hasFailed = true
    }
    if (clock.now() >= admission.credentials!.overdueAt) {
      currentIncidents.push(
        findOrCreateIncident(
          'tlsExpiry',
          `a certificate of --tls.cert or --tls.ca expires at ${formatExpiry()}; renew it`,
        ),
      )
    }
    incidents = currentIncidents
    if (!isStopped) timer = clock.after(intervalMs, () => void check())
  }
  metrics.register(meter, {
    settee_tls_expiry_seconds: () => (admission.credentials!.expiresAt - clock.now()) / 1000,
  })
  return {
    start: check,
    async stop() {
      isStopped = true
      timer?.cancel()
    },
    incidents: () => incidents,
  }
}
