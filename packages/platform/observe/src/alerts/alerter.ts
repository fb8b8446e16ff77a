/**
 * Evaluates the alert rules periodically and notifies the webhooks. Each round:
 *
 *     read metrics ─► stepAlerts ─► per webhook: findUnsent, send one message, markNotified ─► journal
 *
 * The in-memory state is authoritative, and a round does not wait for the journal, because a full
 * or stalled disk must still raise an alert, and raise it only once. If the process crashes between
 * sending a message and recording the delivery, the message is sent again.
 */
import type { AppContext } from '@settee/boot/internal'
import { messageOf, type Timer } from '@settee/kit/internal'
import {
  idOf,
  isFiring,
  stepAlerts,
  type AlertState,
  type StoredAlert,
  type MetricsSnapshot,
} from '../core/alerts.ts'
import { parseCondition } from '../core/condition.ts'
import { familiesOf } from '../core/measure.ts'
import { findUnsent, markNotified } from '../core/notifications.ts'
import { muteAt } from '../core/mutes.ts'
import { observeError } from '../errors.ts'
import { metrics } from '../metrics.ts'
import { AlertMachine, type AlertCommand } from './alert-machine.ts'
import type { Alert, CheckedRule, Mute, WebhookState } from './api.ts'
import { describeAlert, type AlertNotification } from './dialects.ts'
import type { Webhook } from './webhook.ts'

export interface AlerterOptions {
  /** Reads at least the metrics with these names. */
  readonly readSnapshot: (names: readonly string[]) => Promise<MetricsSnapshot>
  readonly webhooks: readonly Webhook[]
  readonly repeatMs: number
  readonly consoleUrl: string
}

/**
 * The minimum time between two evaluation rounds, and between two test messages, in ms. Together,
 * rounds and tests send at most 18 messages per minute, which is below the chat bots' limit of 20.
 */
const roundIntervalMs = 10_000
const minTestIntervalMs = 5000

export class Alerter {
  /** Resolves when the command is durable and applied. */
  readonly change: (command: AlertCommand) => Promise<void>
  readonly #ctx: AppContext
  readonly #options: AlerterOptions
  readonly #machine = new AlertMachine()
  #state: AlertState = { alerts: [], measures: new Map() }
  #timer: Timer | undefined
  #round: Promise<void> | undefined
  #saving: Promise<void> | undefined
  #roundCount = 0
  #testedAtMs = -Infinity

  constructor(ctx: AppContext, options: AlerterOptions) {
    this.#ctx = ctx
    this.#options = options
    const replica = ctx.replicate(this.#machine)
    this.change = (command) => replica.proposeAsync(command)
    metrics.register(ctx.meter, { settee_alerts_rounds_total: () => this.#roundCount })
    for (const webhook of options.webhooks) {
      const readers = { settee_alerts_webhook_failures: () => webhook.state.failureCount }
      metrics.register(ctx.meter, readers, { webhook: webhook.state.name })
    }
  }

  get alerts(): readonly Alert[] {
    const findMuteName = muteAt(this.mutes, this.#ctx.clock.now())
    return this.#state.alerts.map(({ toldAt: _notifiedAt, fading, ...alert }) => ({
      ...alert,
      ...(isFiring(alert) && fading?.ending === 'recovered' && { isRecovering: true }),
      quietedBy: alert.state === 'resolved' ? '' : findMuteName(alert),
    }))
  }

  get rules(): readonly CheckedRule[] {
    return this.#machine.rules.map((rule) => ({
      ...rule,
      seriesCount: this.#state.measures.get(rule.condition)?.size ?? null,
    }))
  }

  /** The mutes, without expired silences. */
  get mutes(): readonly Mute[] {
    return this.#machine.mutes.filter((mute) => !this.#isExpired(mute))
  }

  get webhooks(): readonly WebhookState[] {
    return this.#options.webhooks.map(({ state }) => state)
  }

  /**
   * Restores the alerts from the journal and starts evaluating. The delay before an alert resolves
   * starts again, because the problem may have continued while this process was down.
   */
  start(): void {
    const isConfigured = ([webhook]: [string, number]): boolean =>
      this.webhooks.some(({ name }) => name === webhook)
    const alerts = Array.from(this.#machine.tables.alerts.values(), (alert) => ({
      ...alert,
      fading: undefined,
      toldAt: Object.fromEntries(Object.entries(alert.toldAt).filter(isConfigured)),
    }))
    this.#state = { ...this.#state, alerts }
    this.#schedule()
  }

  /** Waits until a notification in flight is delivered and recorded. */
  async stop(): Promise<void> {
    await this.#round
    this.#timer?.cancel()
    await this.#saving
  }

  /** Evaluates the rules and logs the changes. Does not notify the webhooks. */
  async evaluate(): Promise<void> {
    const { clock, log } = this.#ctx
    const { rules } = this.#machine
    const snapshot = await this.#options.readSnapshot(
      rules.flatMap(({ condition }) => familiesOf(parseCondition(condition))),
    )
    const previouslyFiringIds = new Set(this.#state.alerts.filter(isFiring).map(idOf))
    this.#state = stepAlerts(this.#state, rules, snapshot, clock.now())
    for (const alert of this.#state.alerts) {
      if (isFiring(alert) !== previouslyFiringIds.has(idOf(alert)))
        log[isFiring(alert) ? 'warn' : 'info'](describeAlert(alert))
    }
  }

  /** Sends a test message. Throws SETTEE_OBSERVE_NOT_DELIVERED unless every webhook accepts it. */
  async test(by: string): Promise<void> {
    const { clock } = this.#ctx
    const { webhooks } = this.#options
    if (webhooks.length === 0) {
      throw notDeliveredError(
        'no webhook is configured; start the control plane with --alerts.dingtalk, --alerts.wecom, --alerts.slack or --alerts.webhook',
      )
    }
    if (clock.monotonic() - this.#testedAtMs < minTestIntervalMs)
      throw notDeliveredError('a test was sent just now; wait a few seconds and try again')
    this.#testedAtMs = clock.monotonic()
    // The test alert is already resolved, so that it opens no ticket at the receiver.
    const resolvedFields = {
      state: 'resolved',
      since: clock.now(),
      resolvedAt: clock.now(),
      ending: 'recovered',
    } as const
    const text = `test notification sent by "${by}"`
    const message = this.#buildNotification([
      {
        ...resolvedFields,
        rule: 'test',
        severity: 'warning',
        message: text,
        value: null,
        labels: {},
        page: '',
        toldAt: {},
      },
    ])
    await Promise.all(webhooks.map((webhook) => webhook.send(message)))
    const failedWebhooks = this.webhooks.filter(({ problem }) => problem !== '')
    if (failedWebhooks.length > 0)
      throw notDeliveredError(
        failedWebhooks.map(({ name, problem }) => `${name}: ${problem}`).join('; '),
      )
  }

  #schedule(): void {
    const { clock, log } = this.#ctx
    this.#timer = clock.after(roundIntervalMs, () => {
      this.#round = this.#runRound()
        .catch((error: unknown) => log.error(error))
        .then(() => this.#schedule())
    })
  }

  async #runRound(): Promise<void> {
    await this.evaluate()
    await Promise.all(
      this.#options.webhooks
        .filter(({ isReady }) => isReady)
        .map((webhook) => this.#notify(webhook)),
    )
    this.#saving ??= this.#save().finally(() => (this.#saving = undefined))
    this.#roundCount++
  }

  async #notify(webhook: Webhook): Promise<void> {
    const now = this.#ctx.clock.now()
    const { name } = webhook.state
    const findMuteName = muteAt(this.mutes, now)
    const unmutedAlerts = this.#state.alerts.filter((alert) => findMuteName(alert) === '')
    const unsentAlerts = findUnsent(unmutedAlerts, name, this.#options.repeatMs, now)
    if (unsentAlerts.length === 0 || !(await webhook.send(this.#buildNotification(unsentAlerts))))
      return
    this.#state = {
      ...this.#state,
      alerts: markNotified(this.#state.alerts, name, unsentAlerts, now),
    }
  }

  #buildNotification(alerts: readonly StoredAlert[]): AlertNotification {
    const firingCount = this.#state.alerts.filter(isFiring).length
    return {
      alerts,
      firingCount,
      namespace: this.#ctx.identity.namespace,
      consoleUrl: this.#options.consoleUrl,
    }
  }

  /**
   * Writes the alerts whose state or deliveries changed. An alert in which only the measured value
   * changed is not written, to save disk flushes.
   */
  async #save(): Promise<void> {
    const savedAlerts = this.#machine.tables.alerts
    const alerts = new Map(this.#state.alerts.map((alert) => [idOf(alert), alert]))
    const commands: AlertCommand[] = []
    for (const key of new Set([...alerts.keys(), ...savedAlerts.keys()])) {
      const row = alerts.get(key)
      if (durableStateOf(row) !== durableStateOf(savedAlerts.get(key)))
        commands.push({ table: 'alerts', key, ...(row && { row }) })
    }
    for (const mute of this.#machine.mutes)
      if (this.#isExpired(mute)) commands.push({ table: 'quiets', key: mute.name })
    try {
      await Promise.all(commands.map(this.change))
    } catch (error) {
      this.#ctx.log.warn(
        `cannot save the state of alerts, so notifications may repeat after a restart: ${messageOf(error)}`,
      )
    }
  }

  #isExpired(mute: Mute): boolean {
    return 'endsAt' in mute && mute.endsAt <= this.#ctx.clock.now()
  }
}

function durableStateOf(alert: StoredAlert | undefined): string {
  return JSON.stringify([alert?.state, alert?.toldAt])
}

function notDeliveredError(message: string): Error {
  return observeError('SETTEE_OBSERVE_NOT_DELIVERED', message)
}
