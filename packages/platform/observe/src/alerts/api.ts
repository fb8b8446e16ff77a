/**
 * The admin API of alerts, for the console and the command line. The browser imports this file too.
 */
import { withPreconditions, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { toStoredName, withCurrentNames } from './former-names.ts'

const text = (summary: string, maxLength = 200) =>
  v.pipe(v.string(), v.maxLength(maxLength), v.description(summary))
const name = v.pipe(
  v.string(),
  v.regex(/^[\w-]{1,64}$/, 'must be up to 64 letters, digits, - and _'),
  v.description('Its name.'),
)
const match = text(
  'The alerts to mute: a rule name, labels such as severity=warning,service=shop, or * for all.',
  4000,
)
const severity = v.picklist(['warning', 'critical'])
const emptyRequest = v.object({})

/** An alert rule. */
export const Rule = v.object({
  name,
  condition: text(
    'The condition in a subset of PromQL, such as rate(shop_failed_total{job="shop"}[5m]) > 2.',
    1000,
  ),
  for: v.optional(
    text('How long the condition must hold before the alert fires, such as 5m.'),
    '1m',
  ),
  severity: v.optional(severity, 'warning'),
  missing: v.optional(
    v.pipe(v.picklist(['alert', 'ignore']), v.description('What to do when no series matches.')),
    'alert',
  ),
  summary: v.optional(text('The description that notifications show.'), ''),
})
export type Rule = ShownBy<typeof Rule>

/** A rule with the number of series that it matched in its last evaluation. */
export const CheckedRule = v.object({ ...Rule.entries, seriesCount: v.nullable(v.number()) })
export type CheckedRule = ShownBy<typeof CheckedRule>

/** One period during which the condition of a rule holds for one series. */
export const Alert = v.object({
  rule: v.string(),
  state: v.picklist(['pending', 'firing', 'resolved']),
  severity,
  /** In ms since the Unix epoch. */
  since: v.number(),
  /**
   * The last value for which the condition held. Null for alerts without a value, such as
   * incidents.
   */
  value: v.nullable(v.number()),
  message: v.string(),
  labels: v.record(v.string(), v.string()),
  /** The console page with the details. May be empty. */
  page: v.string(),
  resolvedAt: v.nullable(v.number()),
  /** Why the alert was resolved. Only `recovered` means that the problem is known to be gone. */
  ending: v.nullable(v.picklist(['recovered', 'noData', 'ruleRemoved'])),
  /** The name of the mute that currently suppresses notifications, or empty. */
  quietedBy: v.string(),
  /** Set while a firing alert waits to be resolved, because its condition no longer holds. */
  isRecovering: v.optional(v.boolean()),
})
export type Alert = ShownBy<typeof Alert>

const RecurringMute = v.object({
  name,
  hours: text('The time of day, such as 22:00-07:00 or 00:00-24:00.'),
  timeZone: text('The time zone of the hours, such as Asia/Shanghai.'),
  days: v.optional(
    text('The days on which the mute starts, such as mon-fri or sat,sun.'),
    'mon-sun',
  ),
  match: v.optional(match, 'severity=warning'),
})
/** A mute that repeats every week. */
export type RecurringMute = ShownBy<typeof RecurringMute>

const Silence = v.object({ name: v.string(), match, endsAt: v.number() })
/** A recurring mute, or a silence. A silence has an end time, and its name is its matcher. */
export type Mute = RecurringMute | ShownBy<typeof Silence>
const mutes = v.array(v.union([RecurringMute, Silence]))

/** The delivery status of a webhook. It omits the URL, which is a secret. */
export const WebhookState = v.object({
  name: v.picklist(['dingtalk', 'wecom', 'slack', 'webhook']),
  /** The time of the last delivery. Null if nothing was delivered since the process started. */
  deliveredAt: v.nullable(v.number()),
  /** The number of consecutive failures. */
  failureCount: v.number(),
  /** Why the last attempt failed. Empty if it succeeded. */
  problem: v.string(),
})
export type WebhookState = ShownBy<typeof WebhookState>

const contract = defineContract('settee.Alerts', {
  list: method({
    http: 'GET /alerts',
    summary: 'List the firing, pending and recently resolved alerts.',
    request: emptyRequest,
    response: v.array(Alert),
  }),
  rules: method({
    http: 'GET /rules',
    summary: 'List the alert rules.',
    request: emptyRequest,
    response: v.array(CheckedRule),
  }),
  set: method({
    http: 'PUT /rules/:name',
    summary: 'Add an alert rule, or replace the rule with this name.',
    request: Rule,
    response: CheckedRule,
  }),
  remove: method({
    http: 'DELETE /rules/:name',
    summary: 'Remove an alert rule.',
    request: v.object({ name }),
    response: v.array(CheckedRule),
  }),
  // The API and the change log use the name "quiet" for a mute. The CLI commands are `mutes`,
  // `mute` and `unmute`.
  quiets: method({
    http: 'GET /quiets',
    summary: 'List the recurring mutes and the silences.',
    request: emptyRequest,
    response: mutes,
  }),
  quiet: method({
    http: 'PUT /quiets/:name',
    summary: 'Mute alerts at the same hours every week.',
    request: RecurringMute,
    response: mutes,
  }),
  silence: method({
    http: 'POST /quiets',
    summary: 'Mute alerts from now until a given time.',
    request: v.object({
      match,
      until: text('A duration such as 2h, or a time such as 2027-01-04T08:00+08:00.'),
    }),
    response: mutes,
  }),
  unquiet: method({
    http: 'DELETE /quiets',
    summary: 'Remove a recurring mute or a silence. Alerts that still fire are then sent.',
    request: v.object({ name: text('The name that settee alerts mutes shows.', 4000) }),
    response: mutes,
  }),
  webhooks: method({
    http: 'GET /webhooks',
    summary: 'List the webhooks and their delivery status.',
    request: emptyRequest,
    response: v.array(WebhookState),
  }),
  test: method({
    http: 'POST /test',
    summary: 'Send a test message to every webhook. Fails if one does not accept it.',
    request: emptyRequest,
    response: v.array(WebhookState),
  }),
})

export function withoutSeriesCount({ seriesCount: _count, ...rule }: CheckedRule): Rule {
  return rule
}

/**
 * A silence is named after its matcher. A matcher is not a valid name for a recurring mute, so a
 * silence never replaces a recurring mute.
 */
export function silenceNameOf(matcher: string): string {
  return matcher === '*' || matcher.includes('=') ? matcher : `alertname=${matcher}`
}

function findMute(rows: readonly Mute[], wanted: string): Mute | undefined {
  return (
    rows.find((one) => one.name === wanted) ??
    rows.find((one) => 'endsAt' in one && withCurrentNames(one.name) === wanted)
  )
}

const sameRule = {
  read: 'rules',
  select: (rules: readonly CheckedRule[], request: Pick<Rule, 'name'>) =>
    rules.map(withoutSeriesCount).find((one) => one.name === toStoredName(rules, request.name)),
} as const

const sameMute = {
  read: 'quiets',
  select: (rows: readonly Mute[], request: Pick<Mute, 'name'>) => findMute(rows, request.name),
} as const

export const alertsApi = withPreconditions(contract, {
  set: sameRule,
  remove: sameRule,
  quiet: sameMute,
  unquiet: sameMute,
  silence: {
    read: 'quiets',
    select: (rows, request) => findMute(rows, silenceNameOf(request.match)),
  },
})
