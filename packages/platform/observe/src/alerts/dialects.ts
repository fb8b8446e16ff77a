/**
 * The request format of each kind of webhook, and how it reports a rejection.
 *
 *     dingtalk   { msgtype, text: { content } }, signed in the query     200 with an errcode
 *     wecom      the same, unsigned, at most 2,048 bytes                 200 with an errcode
 *     slack      { text }, with & < > escaped                            any body but "ok"
 *     webhook    Alertmanager's payload, version 4                       a status other than 2xx
 *
 * Chats receive plain text, because labels are untrusted and must not become markup or mentions.
 */
import { hashText } from '@settee/kit/internal'
import { isFiring, seriesOf, type StoredAlert } from '../core/alerts.ts'
import { allLabelsOf } from '../core/mutes.ts'
import { formatLabels } from '../core/readings.ts'
import type { WebhookState } from './api.ts'
import { withCurrentNames } from './former-names.ts'

export interface AlertNotification {
  /** Sorted by urgency. */
  readonly alerts: readonly StoredAlert[]
  /** The number of all firing alerts, including those that are not in this notification. */
  readonly firingCount: number
  readonly namespace: string
  /** The console's base URL, for links. May be empty. */
  readonly consoleUrl: string
}

interface Dialect {
  readonly encode: (message: AlertNotification) => object
  /** Returns whether the body of a 2xx response confirms the message. */
  readonly isAccepted: (responseBody: string) => boolean
}

const createChatBotDialect = (maxBytes: number): Dialect => ({
  encode: (message) => ({
    msgtype: 'text',
    text: {
      content: formatChatText(message, maxBytes, (line) =>
        line.replaceAll('<@', '< @').replaceAll(/<a\b/gi, '< a'),
      ),
    },
  }),
  isAccepted: (responseBody) => /"errcode"\s*:\s*0\s*[,}]/.test(responseBody),
})

/**
 * The maximum size of a chat message. It keeps the message readable, and is below the limits of
 * DingTalk and Slack.
 */
const maxChatBytes = 4000
const maxWeComBytes = 2048
/**
 * The maximum length of one alert's line, in characters. It is low enough that one line always fits
 * into a message.
 */
const maxLineLength = 400
/** Bytes reserved for the last line, which counts the omitted alerts. */
const lastLineBytes = 60

export const dialects: Readonly<Record<WebhookState['name'], Dialect>> = {
  dingtalk: createChatBotDialect(maxChatBytes),
  wecom: createChatBotDialect(maxWeComBytes),
  slack: {
    encode: (message) => ({
      text: formatChatText(message, maxChatBytes, escapeSlack),
      mrkdwn: false,
    }),
    isAccepted: (responseBody) => responseBody.trim() === 'ok',
  },
  webhook: { encode: encodeAlertmanager, isAccepted: () => true },
}

const resolutionLabels = {
  recovered: 'RESOLVED',
  noData: 'NO DATA ANY MORE',
  ruleRemoved: 'RULE REMOVED',
}

/** Formats an alert as one line. */
export function describeAlert({
  rule,
  severity,
  ending,
  message,
  value,
  labels,
}: StoredAlert): string {
  const statusLabel = ending === null ? severity.toUpperCase() : resolutionLabels[ending]
  const measurement =
    value === null ? '' : `(${ending === null ? '' : 'was '}${value}) ${formatLabels(labels)}`
  const line = `[${statusLabel}] ${withCurrentNames(rule)}: ${message} ${measurement}`
  return line
    .replaceAll(/[\s\p{Cc}\p{Cf}]+/gu, ' ')
    .trim()
    .slice(0, maxLineLength)
    .toWellFormed()
}

function formatChatText(
  { alerts, firingCount, namespace, consoleUrl }: AlertNotification,
  maxBytes: number,
  escape: (line: string) => string,
): string {
  const link = consoleUrl === '' ? '' : ` ${consoleUrl}/#/alerts`
  let text = escape(`Settee (${namespace}): ${firingCount} firing${link}`)
  // Interleave the rules, so that the alerts of one rule cannot fill the whole message.
  const interleavedAlerts = [...Map.groupBy(alerts, ({ rule }) => rule).values()]
    .flatMap((group) => group.map((alert, turn) => ({ alert, turn })))
    .toSorted((one, other) => one.turn - other.turn)
  for (const [index, { alert }] of interleavedAlerts.entries()) {
    const extendedText = `${text}\n${escape(describeAlert(alert))}`
    if (Buffer.byteLength(extendedText) > maxBytes - lastLineBytes)
      return `${text}\nand ${alerts.length - index} more: settee alerts list`
    text = extendedText
  }
  return text
}

function escapeSlack(line: string): string {
  return line.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
}

/** https://prometheus.io/docs/alerting/latest/configuration/#webhook_config */
function encodeAlertmanager({
  alerts,
  firingCount,
  namespace,
  consoleUrl,
}: AlertNotification): object {
  return {
    version: '4',
    receiver: 'settee',
    groupKey: namespace,
    // Report `resolved` only if no alert is firing, because some receivers then close the whole
    // group.
    status: firingCount > 0 ? 'firing' : 'resolved',
    truncatedAlerts: 0,
    groupLabels: { namespace },
    externalURL: consoleUrl,
    alerts: alerts.map((alert) => ({
      status: isFiring(alert) ? 'firing' : 'resolved',
      labels: { namespace, ...allLabelsOf(alert) },
      annotations: { summary: alert.message, description: describeAlert(alert) },
      startsAt: new Date(alert.since).toISOString(),
      endsAt:
        alert.resolvedAt === null
          ? '0001-01-01T00:00:00Z'
          : new Date(alert.resolvedAt).toISOString(),
      generatorURL: consoleUrl === '' ? '' : `${consoleUrl}/#${alert.page || '/alerts'}`,
      fingerprint: hashText(namespace + seriesOf(alert)),
    })),
  }
}
