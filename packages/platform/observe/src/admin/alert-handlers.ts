/** The admin handlers of alerts. Each change also records the request that reverts it. */
import { bootError, type ApiHandlers, type Difference } from '@settee/boot/internal'
import { isDuration, parseDuration, type Clock } from '@settee/kit/internal'
import { parseCondition } from '../core/condition.ts'
import { muteAt } from '../core/mutes.ts'
import { badAlert } from '../errors.ts'
import type { Alerter } from '../alerts/alerter.ts'
import {
  silenceNameOf,
  withoutSeriesCount,
  type alertsApi,
  type Mute,
  type Rule,
} from '../alerts/api.ts'
import { defaultRules } from '../alerts/default-rules.ts'
import { toStoredName, withCurrentNames } from '../alerts/former-names.ts'
import { withCurrentMetric } from '../alerts/renamed-metrics.ts'

/** The maximum number of rules. The same limit applies separately to mutes. */
const maxRows = 100
/** The maximum length of a silence. Operators would probably forget to remove a longer silence. */
const maxSilenceDays = 31

export function createAlertHandlers(
  alerter: Alerter,
  clock: Clock,
): ApiHandlers<typeof alertsApi.methods> {
  async function putMute(name: string, row?: Mute): Promise<Difference> {
    if (row !== undefined) muteAt([row], clock.now())
    const previousRow = findRowToReplace('mutes', alerter.mutes, name, row)
    await alerter.change({ table: 'quiets', key: name, ...(row && { row }) })
    const undo =
      previousRow === undefined ? { method: 'unquiet', request: { name } } : toApiCall(previousRow)
    return {
      before: formatFields(previousRow && undo.request),
      after: formatFields(row && toApiCall(row).request),
      undo,
    }
  }

  return {
    list: () => alerter.alerts,
    rules: () => alerter.rules,
    quiets: () => alerter.mutes,
    webhooks: () => alerter.webhooks,
    async set(written, { describe }) {
      const rule = checkRule({ ...written, name: toStoredName(alerter.rules, written.name) })
      describe({
        message: `set the rule "${withCurrentNames(rule.name)}"`,
        ...(await putRule(alerter, rule.name, rule)),
      })
      return alerter.rules.find(({ name }) => name === rule.name) ?? { ...rule, seriesCount: null }
    },
    async remove({ name }, { describe }) {
      describe({
        message: `removed the rule "${withCurrentNames(name)}"`,
        ...(await putRule(alerter, toStoredName(alerter.rules, name))),
      })
      return alerter.rules
    },
    async quiet(mute, { describe }) {
      describe({
        message: `set the recurring mute "${mute.name}"`,
        ...(await putMute(mute.name, { ...mute, match: toStoredName(alerter.rules, mute.match) })),
      })
      return alerter.mutes
    },
    async silence({ match: written, until }, { describe }) {
      const match = toStoredName(alerter.rules, written)
      const name = silenceNameOf(match)
      if (name !== match) findRowToReplace('rules', alerter.rules, match, undefined)
      const silence = { name, match: name, endsAt: parseEnd(until, clock.now()) }
      describe({
        message: `silenced "${withCurrentNames(written)}"`,
        ...(await putMute(name, silence)),
      })
      return alerter.mutes
    },
    async unquiet({ name }, { describe }) {
      const isStored = alerter.mutes.some((mute) => mute.name === name)
      const difference = await putMute(isStored ? name : toStoredName(alerter.rules, name))
      describe({ message: `removed the mute "${withCurrentNames(name)}"`, ...difference })
      return alerter.mutes
    },
    async test(_request, { by, describe }) {
      await alerter.test(by)
      describe({ message: 'sent a test message to every webhook' })
      return alerter.webhooks
    },
  }
}

async function putRule(alerter: Alerter, name: string, rule?: Rule): Promise<Difference> {
  const previousRow = findRowToReplace('rules', alerter.rules.map(withoutSeriesCount), name, rule)
  const row = rule ?? (defaultRules.some((one) => one.name === name) ? null : undefined)
  await alerter.change({ table: 'rules', key: name, ...(row !== undefined && { row }) })
  await alerter.evaluate()
  const undo = {
    method: previousRow === undefined ? 'remove' : 'set',
    request: previousRow ?? { name },
  }
  return { before: formatFields(previousRow), after: formatFields(rule), undo }
}

/**
 * Returns the existing row with this name. Throws if the row to remove does not exist, or if adding
 * `newRow` would exceed the row limit.
 */
function findRowToReplace<Row extends { readonly name: string }>(
  table: string,
  rows: readonly Row[],
  name: string,
  newRow: Row | undefined,
): Row | undefined {
  const existingRow = rows.find((row) => row.name === name)
  if (existingRow !== undefined) return existingRow
  if (newRow === undefined)
    throw bootError(
      'SETTEE_HTTP_NOT_FOUND',
      `"${name}" does not exist; list the names with settee alerts ${table}`,
    )
  if (rows.length >= maxRows)
    throw badAlert(`the limit of ${maxRows} ${table} is reached; remove one first`)
  return undefined
}

/** Reverting an old change may pass a metric's former name. */
function checkRule(written: Rule): Rule {
  parseCondition(written.condition)
  parseDuration('for', written.for)
  return { ...written, condition: withCurrentMetric(written.condition) }
}

/** A timestamp must have an offset, because the caller's time zone may differ from the server's. */
function parseEnd(until: string, now: number): number {
  const isInstant = /^\d{4}-.+T.+(Z|[+-]\d\d:\d\d)$/.test(until)
  const endsAt = isInstant
    ? Date.parse(until)
    : isDuration(until)
      ? now + parseDuration('until', until)
      : now
  if (endsAt > now && endsAt <= now + maxSilenceDays * 86_400_000) return endsAt
  throw badAlert(
    `a silence must end within ${maxSilenceDays} days; give a duration such as 2h or a time such as 2027-01-04T08:00+08:00, not ${JSON.stringify(until)}`,
  )
}

/** Returns the API call that creates this mute. */
function toApiCall(mute: Mute): NonNullable<Difference['undo']> {
  if (!('endsAt' in mute)) return { method: 'quiet', request: mute }
  return {
    method: 'silence',
    request: { match: mute.match, until: new Date(mute.endsAt).toISOString() },
    expiresAt: mute.endsAt,
  }
}

function formatFields(row: Readonly<Record<string, unknown>> = {}): string {
  return Object.entries(row)
    .filter(([field, value]) => field !== 'name' && value !== '')
    .map(([field, value]) => `${field}: ${withCurrentNames(String(value))}`)
    .join('; ')
}
