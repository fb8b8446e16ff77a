/**
 * What each kind of webhook wants to get, and how it says no.
 *
 *     dingtalk   { msgtype, text: { content } }, signed in the query     200 with an errcode
 *     wecom      the same, unsigned, 2,048 bytes                         200 with an errcode
 *     slack      { text }, with & < > escaped                            anything but "ok"
 *     webhook    what Alertmanager sends, version 4                      a status beyond 2xx
 *
 * Chats get plain text: labels come from anybody, and must not become markup or mentions.
 */
import { hashText } from '@settee/kit'
import { isFiring, seriesOf, type KeptAlert } from '../core/alerts.ts'
import { allLabelsOf } from '../core/quiet.ts'
import { formatLabels } from '../core/readings.ts'
import type { WebhookState } from './api.ts'

export interface Message {
  /** The most urgent first. */
  readonly alerts: readonly KeptAlert[]
  /** Of all alerts, also those that are no news. */
  readonly firingCount: number
  readonly namespace: string
  /** Where people find the console; may be empty. */
  readonly consoleUrl: string
}

interface Dialect {
  readonly encode: (message: Message) => object
  /** Whether the body of a 2xx says that the message was taken. */
  readonly isTaken: (answer: string) => boolean
}

const robot = (maxBytes: number): Dialect => ({
  encode: (message) => ({
    msgtype: 'text',
    text: {
      content: writeText(message, maxBytes, (line) =>
        line.replaceAll('<@', '< @').replaceAll(/<a\b/gi, '< a'),
      ),
    },
  }),
  isTaken: (answer) => /"errcode"\s*:\s*0\s*[,}]/.test(answer),
})

/** As much as anybody reads in a chat, and less than DingTalk and Slack take, in bytes. */
const maxChatBytes = 4000
const maxWeComBytes = 2048
/** In characters, so that one line always fits. */
const maxLineLength = 400
/** Kept free for the line that counts what was left out, in bytes. */
const restBytes = 60

export const dialects: Readonly<Record<WebhookState['name'], Dialect>> = {
  dingtalk: robot(maxChatBytes),
  wecom: robot(maxWeComBytes),
  slack: {
    encode: (message) => ({ text: writeText(message, maxChatBytes, escapeSlack), mrkdwn: false }),
    isTaken: (answer) => answer.trim() === 'ok',
  },
  webhook: { encode: encodeAlertmanager, isTaken: () => true },
}

const endings = { recovered: 'RESOLVED', noData: 'NO DATA ANY MORE', ruleRemoved: 'RULE REMOVED' }

/** One line that says all of an alert. */
export function describeAlert({
  rule,
  severity,
  ending,
  sentence,
  value,
  labels,
}: KeptAlert): string {
  const word = ending === null ? severity.toUpperCase() : endings[ending]
  const figure =
    value === null ? '' : `(${ending === null ? '' : 'was '}${value}) ${formatLabels(labels)}`
  const line = `[${word}] ${rule}: ${sentence} ${figure}`
  return line
    .replaceAll(/[\s\p{Cc}\p{Cf}]+/gu, ' ')
    .trim()
    .slice(0, maxLineLength)
    .toWellFormed()
}

function writeText(
  { alerts, firingCount, namespace, consoleUrl }: Message,
  maxBytes: number,
  escape: (line: string) => string,
): string {
  const link = consoleUrl === '' ? '' : ` ${consoleUrl}/#/alerts`
  let text = escape(`Settee (${namespace}): ${firingCount} firing${link}`)
  // Rules take turns, so that one with many alerts does not hide the others.
  const inTurns = [...Map.groupBy(alerts, ({ rule }) => rule).values()]
    .flatMap((group) => group.map((alert, turn) => ({ alert, turn })))
    .toSorted((one, other) => one.turn - other.turn)
  for (const [index, { alert }] of inTurns.entries()) {
    const longer = `${text}\n${escape(describeAlert(alert))}`
    if (Buffer.byteLength(longer) > maxBytes - restBytes)
      return `${text}\nand ${alerts.length - index} more: settee alerts list`
    text = longer
  }
  return text
}

function escapeSlack(line: string): string {
  return line.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
}

/** https://prometheus.io/docs/alerting/latest/configuration/#webhook_config */
function encodeAlertmanager({ alerts, firingCount, namespace, consoleUrl }: Message): object {
  return {
    version: '4',
    receiver: 'settee',
    groupKey: namespace,
    // Some receivers close the whole group by it.
    status: firingCount > 0 ? 'firing' : 'resolved',
    truncatedAlerts: 0,
    groupLabels: { namespace },
    externalURL: consoleUrl,
    alerts: alerts.map((alert) => ({
      status: isFiring(alert) ? 'firing' : 'resolved',
      labels: { namespace, ...allLabelsOf(alert) },
      annotations: { summary: alert.sentence, description: describeAlert(alert) },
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
