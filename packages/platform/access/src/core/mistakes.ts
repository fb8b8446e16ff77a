/** Finds likely mistakes in a change of a rule file, by comparing it with the observed traffic. */
import { editDistance } from '@settee/kit/internal'
import { anonymous, listRules, pathOf, splitCallers, type RuleFile } from './rule-file.ts'
import { listCheckedRules, type Attempt, type NamedRuleFile, type RuleSet } from './rule-set.ts'
import { translateRule } from './spellings.ts'

/** Each of these names is compared with all observed ones, on the control plane's main thread. */
export const maxComparedNames = 50
const maxWarnings = 5

/** Warns of new callers that were not observed, but resemble one that was. */
export function warnOfTypos(
  before: RuleFile,
  after: RuleFile,
  traffic: readonly Attempt[],
  tokenOwners: Iterable<string>,
): string[] {
  const observed = new Set([anonymous, ...tokenOwners, ...traffic.map(({ caller }) => caller)])
  return [...listCallers(after).difference(listCallers(before)).difference(observed)]
    .slice(0, maxComparedNames)
    .flatMap((name) => {
      const similar = observed.values().find((one) => isOneEditApart(name, one))
      if (similar === undefined) return []
      return `no traffic was observed for ${JSON.stringify(name)} in callers; did you mean ${JSON.stringify(similar)}?`
    })
    .slice(0, maxWarnings)
}

/**
 * Returns the known name that was probably meant: one that differs by a letter or in case, or that has
 * or lacks a qualifier, as `saga:pay` for `pay`, `orders` for `ns%orders` and `shop||*` for `shop`.
 */
export function findSimilar(name: string, known: readonly string[]): string | undefined {
  const stem = name.replace(/\*$/, '')
  if (known.some((one) => one.startsWith(`${stem}||`))) return `${stem}||*`
  const isQualified = (long: string, short: string): boolean =>
    short !== '' && long.endsWith(short) && /[.:%/@]/.test(long.at(-short.length - 1) ?? '')
  const others = known.flatMap((one) => listSpellings(one, name)).filter((one) => one !== name)
  return (
    others.find((one) => isOneEditApart(name, one) || one.toLowerCase() === name.toLowerCase()) ??
    others.find((one) => isQualified(one, name) || isQualified(name, one))
  )
}

/** A rule can name `PREFIX||KEY` in full, by its key alone, or as `PREFIX||*`. */
function listSpellings(known: string, written: string): readonly string[] {
  const keyStart = known.indexOf('||') + 2
  if (keyStart === 1) return [known]
  if (!written.includes('||')) return [known.slice(keyStart)]
  return written.endsWith('||*') ? [`${known.slice(0, keyStart)}*`] : [known]
}

/** Warns of new names that have a part which rules ignore, such as the parameters of a method. */
export function warnOfWiderNames(before: RuleFile, after: RuleFile): string[] {
  const oldPaths = new Set(listRules(before).map(pathOf))
  const warnings = listRules(after)
    .filter((rule) => !oldPaths.has(pathOf(rule)) && ['call', 'provide'].includes(rule.action))
    .flatMap((rule) => {
      const { resource, method } = translateRule(rule)[0]!
      if (resource !== rule.resource)
        return `${JSON.stringify(rule.resource)} covers ${JSON.stringify(resource)} in all groups`
      if (method === rule.method) return []
      return `${JSON.stringify(rule.method)} covers all overloads of ${JSON.stringify(method)}`
    })
  return [...new Set(warnings)].slice(0, maxWarnings)
}

/** For a file that release 0.2.0 has stored, in which a list of only denials admits nobody. */
export function warnOfOpenedLists(file: RuleFile): string[] {
  return listRules(file)
    .filter(({ callers }) => callers.length > 0 && splitCallers(callers).admitted.length === 0)
    .map((rule) => `${pathOf(rule)} has only denials, so it no longer refuses other callers`)
}

/** Warns of new denials that a caller can avoid by omitting its identity. */
export function warnOfWeakDenials(before: RuleFile, file: NamedRuleFile, next: RuleSet): string[] {
  const listDenying = (rules: RuleFile) =>
    listRules(rules).filter(({ callers }) => splitCallers(callers).denied.length > 0)
  const oldPaths = new Set(listDenying(before).map(pathOf))
  return listDenying(file.rules)
    .filter((rule) => !oldPaths.has(pathOf(rule)))
    .filter((rule) => {
      const { action, resource, method = '' } = listCheckedRules(rule, file)[0]!
      const attempt = { caller: anonymous, action, resource, member: method }
      return next.decide(attempt).outcome === 'allowed'
    })
    .slice(0, maxWarnings)
    .map(
      (rule) =>
        `${pathOf(rule)} admits anonymous callers, and so a denied one that uses the shared token or none; add '!anonymous'`,
    )
}

/** Warns if a gateway stops being a proxy although callers at other sites have been observed. */
export function warnOfLostProxies(
  before: RuleSet,
  after: RuleSet,
  traffic: readonly Attempt[],
): string[] {
  const lost = before.proxies.filter((name) => before.isProxy(name) && !after.isProxy(name))
  if (lost.length === 0 || !traffic.some(({ caller }) => caller.includes('@'))) return []
  return [
    `calls from other sites through ${JSON.stringify(lost[0])} will count as its own calls; to keep their callers, list it under proxies in an enforced file`,
  ]
}

/** The admitted callers without a wildcard. */
function listCallers(file: RuleFile): ReadonlySet<string> {
  const entries = [...listRules(file).flatMap(({ callers }) => callers), ...(file.proxies ?? [])]
  return new Set(splitCallers(entries).admitted.filter((name) => !name.includes('*')))
}

/** Takes linear time, because it passes only the differing parts to `editDistance`. */
function isOneEditApart(a: string, b: string): boolean {
  if (Math.abs(a.length - b.length) > 1) return false
  let start = 0
  while (start < a.length && a[start] === b[start]) start++
  const suffixLength = Math.max(Math.max(a.length, b.length) - start - 2, 0)
  const [endA, endB] = [a.length - suffixLength, b.length - suffixLength]
  return (
    a.slice(endA) === b.slice(endB) &&
    editDistance(a.slice(start, endA), b.slice(start, endB)) === 1
  )
}
