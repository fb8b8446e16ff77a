/** The commands of `settee alerts` and their output. */
import type { Shown } from '@settee/boot/internal/api'
import {
  defineShowCommand,
  formatInstant,
  formatPairs,
  paragraphs,
} from '@settee/boot/internal/cli'
import { quoteName, renderFields, renderTable, type ModuleCli } from '@settee/boot/internal/cli'
import type { ResponseOf } from '@settee/kit/internal'
import { alertsApi } from './api.ts'
import { withCurrentNames, withFormerNames } from './former-names.ts'

type Methods = typeof alertsApi.methods
type ApiResponse<Name extends keyof Methods> = Shown<ResponseOf<Methods[Name]>>

const showCommand = defineShowCommand({
  noun: 'alerts',
  itemName: 'alert rule',
  argument: 'NAME',
  summary: 'Show one rule and its alerts.',
  listedBy: 'alerts rules',
  async find(client, written) {
    const rules = await client.call(alertsApi.methods.rules)
    const name = rules.some((one) => one.name === written) ? written : withFormerNames(written)
    const rule = rules.find((one) => one.name === name)
    const alerts = (await client.call(alertsApi.methods.list)).filter((one) => one.rule === name)
    // The alerts of a removed rule stay in the list for a while.
    return rule === undefined && alerts.length === 0 ? undefined : { rule: rule ?? null, alerts }
  },
  render: ({ rule, alerts }) =>
    paragraphs(rule === null ? 'The rule was removed.' : renderRule(rule), renderAlerts(alerts)),
})

export const cli: ModuleCli<Methods> = {
  summary: 'Alerts, their rules, mutes and webhooks.',
  methods: {
    list: { render: renderAlerts },
    rules: {
      render: (rules) =>
        renderTable(rules, {
          columns: {
            rule: (one) => withCurrentNames(one.name),
            severity: (one) => one.severity,
            for: (one) => one.for,
            series: (one) => one.seriesCount,
            condition: (one) => one.condition,
          },
          empty: 'No alert rules.',
        }),
    },
    set: { render: renderRule },
    remove: { render: (_rules, { name }) => `Removed the rule ${quoteName(name)}.` },
    quiets: { name: 'mutes', render: renderMutes },
    quiet: { name: 'mute', render: renderMutes },
    silence: { render: renderMutes },
    unquiet: { name: 'unmute', render: renderMutes },
    webhooks: { render: renderWebhooks },
    test: { render: renderWebhooks },
  },
  commands: [showCommand],
}

function renderAlerts(alerts: ApiResponse<'list'>): string {
  return renderTable(alerts, {
    columns: {
      rule: (one) => withCurrentNames(one.rule),
      state: (one) =>
        (one.isRecovering ? 'recovering' : one.state) + (one.quietedBy === '' ? '' : ' (muted)'),
      severity: (one) => one.severity,
      since: (one) => formatInstant(one.resolvedAt ?? one.since),
      labels: (one) => formatPairs(one.labels),
    },
    empty: 'No alerts.',
    footnote: (one) =>
      one.state === 'firing' &&
      !one.isRecovering &&
      `${withCurrentNames(one.rule)}: ${one.message}`,
  })
}

function renderRule(rule: ApiResponse<'set'>): string {
  return renderFields({
    rule: withCurrentNames(rule.name),
    summary: rule.summary,
    condition: rule.condition,
    for: rule.for,
    severity: rule.severity,
    'without data': rule.missing,
    series: rule.seriesCount,
  })
}

function renderMutes(mutes: ApiResponse<'quiets'>): string {
  return renderTable(mutes, {
    columns: {
      name: (one) => withCurrentNames(one.name),
      matches: (one) => withCurrentNames(one.match) || 'all alerts',
      when: (one) =>
        'endsAt' in one
          ? `until ${formatInstant(one.endsAt)}`
          : [one.days, one.hours, one.timeZone].filter(Boolean).join(' '),
    },
    empty: 'No mutes.',
  })
}

function renderWebhooks(webhooks: ApiResponse<'webhooks'>): string {
  return renderTable(webhooks, {
    columns: {
      webhook: (one) => one.name,
      'last delivery': (one) => formatInstant(one.deliveredAt),
      failures: (one) => one.failureCount,
    },
    empty: 'No webhooks are configured.',
    footnote: ({ name, problem }) => problem && `${name}: ${problem}`,
  })
}
