/** What `settee apply` reports before a rule file changes. */
import type { AccessAction } from '@settee/kit/internal'
import { describeDecision } from '../core/describe.ts'
import { findSimilar, maxComparedNames, warnOfLostProxies } from '../core/mistakes.ts'
import {
  warnOfOpenedLists,
  warnOfTypos,
  warnOfWeakDenials,
  warnOfWiderNames,
} from '../core/mistakes.ts'
import { listRules, sectionOf } from '../core/rule-file.ts'
import { RuleSet, type Attempt, type NamedRuleFile } from '../core/rule-set.ts'
import { isOutdated, writtenNameOf } from '../core/spellings.ts'
import type { AccessState } from '../core/state.ts'
import type { RuleName } from '../core/unused-names.ts'
import type { PolicyAccess } from '../policy-access.ts'
import type { Reports } from '../server/reports.ts'
import type { RuleAudit } from '../server/rule-audit.ts'

export interface WarningSources {
  readonly state: AccessState
  readonly access: PolicyAccess
  readonly reports: Reports
  readonly audit: RuleAudit
}

const maxUnusedWarnings = 10

/**
 * Names the observed traffic that the change would newly refuse, and likely mistakes.
 * @param file has no rules if it is deleted.
 */
export function warnOfChange(sources: WarningSources, file: NamedRuleFile): string[] {
  const { state, access, reports } = sources
  const files = [...state.files.values().filter(({ name }) => name !== file.name), file]
  const [current, next] = [access.permissions.rules, new RuleSet(files)]
  const { rows } = reports.collectTraffic()
  const tokenOwners = state.tokens.values().map(({ service }) => service)
  const stored = state.files.get(file.name) ?? { rules: {} }
  const before = isOutdated(stored) ? {} : stored.rules
  const refused = rows.flatMap((row) => {
    const decision = next.decide(row)
    const isNew = decision.outcome === 'refused' && current.decide(row).outcome !== 'refused'
    return isNew ? `refuses observed traffic: ${describeDecision(row, decision)}` : []
  })
  const restrictsCalls = listRules(file.rules).some(({ action }) => action === 'call')
  const aheadCount = reports.listInstances().filter((one) => one.state === 'ahead').length
  const lossWarning = `${aheadCount} of the processes keep what this control plane has lost, and may ignore this change until you run settee access publish`
  return [
    ...(aheadCount > 0 ? [lossWarning] : []),
    ...warnOfUnused(sources, file, rows),
    ...warnOfTypos(before, file.rules, rows, tokenOwners),
    ...warnOfWiderNames(before, file.rules),
    ...(isOutdated(stored) ? warnOfOpenedLists(file.rules) : []),
    ...warnOfWeakDenials(before, file, next),
    ...warnOfLostProxies(current, next, rows),
    ...refused.slice(0, 5),
    ...(refused.length > 5 ? [`refuses ${refused.length - 5} more kinds of observed traffic`] : []),
    ...(restrictsCalls ? warnOfUnsupported(reports, 'enforce the rules for calls') : []),
  ]
}

function warnOfUnused(
  sources: WarningSources,
  file: NamedRuleFile,
  traffic: readonly Attempt[],
): string[] {
  const byId = new Map(
    sources.audit.findUnused(file).map((name) => [`${name.place} ${name.written}`, name]),
  )
  const warnings = [...byId.values()].map((name, index) => {
    const subject = `${JSON.stringify(name.written)} in ${name.place}`
    if (name.mistake) return { rank: 0, text: `${subject} matches nothing: ${name.mistake}` }
    const known = index < maxComparedNames ? listKnown(sources, name, traffic) : []
    const similar = findSimilar(name.written, known)
    const hint = similar === undefined ? '' : `; did you mean ${JSON.stringify(similar)}?`
    return { rank: hint ? 1 : 2, text: `nothing has used ${subject}${hint}` }
  })
  const omittedCount = warnings.length - maxUnusedWarnings
  return [
    ...warnings
      .toSorted((one, other) => one.rank - other.rank)
      .slice(0, maxUnusedWarnings)
      .map(({ text }) => text),
    ...(omittedCount > 0 ? [`nothing has used ${omittedCount} more names`] : []),
  ]
}

/** A limit for each misspelled name, because the comparison blocks the main thread. */
const maxKnownCount = 5000

/** The names that could stand at the place of `name`. */
function listKnown(
  { state, audit }: WarningSources,
  { rule }: RuleName,
  traffic: readonly Attempt[],
): readonly string[] {
  if (rule === undefined)
    return [...state.tokens.values().map((one) => one.service), ...traffic.map((one) => one.caller)]
  const isInSection = (action: AccessAction) => sectionOf[action] === sectionOf[rule.action]
  const rows = traffic.filter(({ action }) => isInSection(action))
  if (rule.method !== undefined)
    return rows.filter(({ resource }) => resource === rule.resource).map(({ member }) => member)
  const names = [
    ...rows.slice(0, maxKnownCount).map(({ resource }) => resource),
    ...Iterator.from(audit.listExisting(rule.action)).take(maxKnownCount),
  ]
  return names.map((name) => writtenNameOf(rule.action, name))
}

export function warnOfUnsupported(reports: Reports, task: string): string[] {
  const unsupported = reports.listInstances().filter(({ state }) => state === 'unsupported')
  const names = [...new Set(unsupported.map(({ application }) => JSON.stringify(application)))]
  if (names.length === 0) return []
  return [
    `Processes of ${names.slice(0, 10).join(', ')} lack the module access, so they do not ${task}.`,
  ]
}
