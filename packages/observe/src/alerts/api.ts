/** Alerts as people see and change them, on the console and the command line. A pure file. */
import type { ShownBy } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

const text = (summary: string, maxLength = 200) =>
  v.pipe(v.string(), v.maxLength(maxLength), v.description(summary))
const name = v.pipe(
  v.string(),
  v.regex(/^[\w-]{1,64}$/, 'must be up to 64 letters, digits, - and _'),
  v.description('Its name.'),
)
const match = text(
  'Which alerts: the name of a rule, labels such as severity=warning,service=shop, or *.',
  4000,
)
const severity = v.picklist(['warning', 'critical'])
const nothing = v.object({})

/** When somebody is to be told. */
export const Rule = v.object({
  name,
  condition: text('As PromQL has it: rate(shop_failed_total{job="shop"}[5m]) > 2.', 1000),
  for: v.optional(text('How long it must hold before the alert fires.'), '1m'),
  severity: v.optional(severity, 'warning'),
  missing: v.optional(
    v.pipe(v.picklist(['alert', 'ignore']), v.description('What to do when no series matches.')),
    'alert',
  ),
  summary: v.optional(text('What it means, for whoever is woken.'), ''),
})
export type Rule = ShownBy<typeof Rule>

/** With the number of series that it has matched when it was last checked. */
export const CheckedRule = v.object({ ...Rule.entries, seriesCount: v.nullable(v.number()) })
export type CheckedRule = ShownBy<typeof CheckedRule>

/** One time in which the condition of a rule holds for one series. */
export const Alert = v.object({
  rule: v.string(),
  state: v.picklist(['pending', 'firing', 'resolved']),
  severity,
  /** In ms since the Unix epoch. */
  since: v.number(),
  /** The last for which the condition has held; null where it is not about a number. */
  value: v.nullable(v.number()),
  sentence: v.string(),
  labels: v.record(v.string(), v.string()),
  /** The page of the console that tells more; may be empty. */
  page: v.string(),
  resolvedAt: v.nullable(v.number()),
  /** Why it is resolved. Only `recovered` says that all is well. */
  ending: v.nullable(v.picklist(['recovered', 'noData', 'ruleRemoved'])),
  /** The quiet time or silence that holds it back now; else empty. */
  quietedBy: v.string(),
})
export type Alert = ShownBy<typeof Alert>

const QuietTime = v.object({
  name,
  hours: text('Such as 22:00-07:00, or 00:00-24:00.'),
  timeZone: text('Such as Asia/Shanghai.'),
  days: v.optional(text('On which it begins, such as mon-fri or sat,sun.'), 'mon-sun'),
  match: v.optional(match, 'severity=warning'),
})
/** Comes again each week. */
export type QuietTime = ShownBy<typeof QuietTime>

const Silence = v.object({ name: v.string(), match, endsAt: v.number() })
/** A quiet time, or a silence, which has an end and is named by what it matches. */
export type Quiet = QuietTime | ShownBy<typeof Silence>
const quiets = v.array(v.union([QuietTime, Silence]))

/** How a webhook is doing. Its address is a secret. */
export const WebhookState = v.object({
  name: v.picklist(['dingtalk', 'wecom', 'slack', 'webhook']),
  /** Null when nothing was since the start. */
  deliveredAt: v.nullable(v.number()),
  /** In a row. */
  failureCount: v.number(),
  /** Why the last attempt has failed; empty when it has not. */
  problem: v.string(),
})
export type WebhookState = ShownBy<typeof WebhookState>

export const alertsApi = defineContract('settee.Alerts', {
  list: method({
    http: 'GET /alerts',
    summary: 'What fires, what is about to, and what was resolved lately.',
    request: nothing,
    response: v.array(Alert),
  }),
  rules: method({
    http: 'GET /rules',
    summary: 'When somebody is told.',
    request: nothing,
    response: v.array(CheckedRule),
  }),
  set: method({
    http: 'PUT /rules/:name',
    summary: 'Adds a rule, or replaces the one of this name.',
    request: Rule,
    response: CheckedRule,
  }),
  remove: method({
    http: 'DELETE /rules/:name',
    summary: 'Removes a rule.',
    request: v.object({ name }),
    response: v.array(CheckedRule),
  }),
  quiets: method({
    http: 'GET /quiets',
    summary: 'When nobody is told: quiet times and silences.',
    request: nothing,
    response: quiets,
  }),
  quiet: method({
    http: 'PUT /quiets/:name',
    summary: 'Holds alerts back at the same hours of each week.',
    request: QuietTime,
    response: quiets,
  }),
  silence: method({
    http: 'POST /quiets',
    summary: 'Holds alerts back from now on, for a while.',
    request: v.object({ match, until: text('Such as 2h, or 2027-01-04T08:00+08:00.') }),
    response: quiets,
  }),
  unquiet: method({
    http: 'DELETE /quiets',
    summary: 'Removes a quiet time or a silence; what still fires is told.',
    request: v.object({ name: text('As settee alerts quiets shows it.', 4000) }),
    response: quiets,
  }),
  webhooks: method({
    http: 'GET /webhooks',
    summary: 'Who is told, and whether that works.',
    request: nothing,
    response: v.array(WebhookState),
  }),
  test: method({
    http: 'POST /test',
    summary: 'Sends a message to each webhook; fails when one does not take it.',
    request: nothing,
    response: v.array(WebhookState),
  }),
})
