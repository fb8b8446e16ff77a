/** Drafts a rule file that allows the traffic that was observed and not refused. */
import { draftPatterns } from './draft-patterns.ts'
import { shortNameOf } from './resource-names.ts'
import {
  anonymous,
  findVersion,
  hasUnboundedNames,
  isLiteral,
  listKeyOf,
  sectionOf,
} from './rule-file.ts'
import type { RuleSet } from './rule-set.ts'
import { checkedMethodOf, checkedNameOf, writtenNameOf } from './spellings.ts'
import type { TrafficRow, TrafficTable } from './traffic.ts'

export interface Draft {
  /** The file, which has the warnings as comments. */
  readonly yaml: string
  readonly warnings: readonly string[]
}

/** A mapping of YAML whose leaves are lists of callers. */
type Tree = Map<string, Tree | Set<string>>

/** @param rules the current rules, which the draft may be added to. */
export function draftRules(table: TrafficTable, rules: RuleSet, now: number): Draft {
  const served = table.rows.filter(({ allowed, wouldRefuse }) => allowed + wouldRefuse > 0)
  const unwritable = new Set<string>()
  const tree: Tree = new Map()
  const families = served.filter(({ action }) => hasUnboundedNames(action))
  for (const [action, rows] of Map.groupBy(families, (row) => row.action)) {
    for (const [pattern, callers] of draftPatterns(action, rows, rules)) {
      const isWritable =
        (pattern === '*' || isLiteral(pattern.replace(/\*$/, ''), 'resource')) &&
        callers.values().every((caller) => isLiteral(caller, 'caller'))
      if (!isWritable) unwritable.add(`${action} ${pattern}`)
      for (const caller of isWritable ? callers : [])
        addCaller(tree, [sectionOf[action], pattern, listKeyOf(action)], caller)
    }
  }
  const named = served.filter(({ action }) => !hasUnboundedNames(action))
  for (const [key, rows] of Map.groupBy(named, (row) => `${row.action} ${row.resource}`)) {
    // Callers of a method that has its own rule get no right to the other methods.
    const methodRows = new Set(rows.filter((row) => rules.hasMethodRule(row)))
    const isWritable = (row: TrafficRow): boolean =>
      isLiteral(row.caller, 'caller') &&
      isLiteral(row.resource, 'resource') &&
      findVersion(sectionOf[row.action], row.resource) < 0 &&
      checkedNameOf(row.action, writtenNameOf(row.action, row.resource)) === row.resource &&
      (!methodRows.has(row) ||
        (isLiteral(row.member, 'resource') && checkedMethodOf(row.member) === row.member))
    if (!rows.every(isWritable)) unwritable.add(key)
    for (const row of unwritable.has(key) ? [] : rows) {
      const methodPath = methodRows.has(row) ? ['methods', row.member] : []
      const name =
        row.action === 'register'
          ? shortNameOf(row.resource)
          : writtenNameOf(row.action, row.resource)
      addCaller(
        tree,
        [sectionOf[row.action], name, ...methodPath, listKeyOf(row.action)],
        row.caller,
      )
    }
  }
  if (rules.proxies.length > 0) tree.set('proxies', new Set(rules.proxies))
  const warnings = listWarnings(table, served, unwritable, now)
  const lines = [...warnings.map((one) => `# ${one}`), 'mode: monitor', ...writeTree(tree, '')]
  return { yaml: `${lines.join('\n')}\n`, warnings }
}

function addCaller(tree: Tree, [key, ...rest]: readonly string[], caller: string): void {
  const child = tree.get(key!) ?? (rest.length === 0 ? new Set<string>() : new Map())
  tree.set(key!, child)
  if (child instanceof Set) child.add(caller)
  else addCaller(child as Tree, rest, caller)
}

function writeTree(tree: Tree, indent: string): string[] {
  return [...tree.keys()].toSorted().flatMap((key) => {
    const [child, label] = [tree.get(key)!, `${indent}${writeText(key)}:`]
    if (child instanceof Map) return [label, ...writeTree(child, `${indent}  `)]
    return `${label} [${[...child].toSorted().map(writeText).join(', ')}]`
  })
}

/** Quotes whatever YAML might read as something else than this text. */
function writeText(text: string): string {
  if (/^(?!(?:true|false|null|yes|no|on|off|y|n)$)[a-z][\w.@/-]*$/i.test(text)) return text
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  return JSON.stringify(text).replaceAll(/[\x7f-\x9f\u2028-\u202e\u2066-\u2069\ufeff]/g, escape)
}

function listWarnings(
  { since, overflowCount }: TrafficTable,
  served: readonly TrafficRow[],
  unwritable: ReadonlySet<string>,
  now: number,
): readonly string[] {
  const minutes = Math.max(Math.floor((now - since) / 60_000), 0)
  const span = minutes < 120 ? `${minutes} min` : `${Math.floor(minutes / 60)} h`
  const list = (names: Iterable<string>): string => {
    const all = [...new Set(names)]
    const more = all.length > 5 ? ` and ${all.length - 5} more` : ''
    return all.slice(0, 5).map(writeText).join(', ') + more
  }
  const anonymousUses = list(served.filter((r) => r.caller === anonymous).map((r) => r.resource))
  const monitored = list(served.filter((r) => r.wouldRefuse > 0).map((r) => r.caller))
  return [
    `The traffic was observed for ${span}, since this control plane started or became the leader. Rarer traffic, such as a monthly job, is missing.`,
    anonymousUses &&
      `Anonymous callers use ${anonymousUses}. The entry anonymous admits every client without its own token or certificate.`,
    overflowCount > 0 &&
      `${overflowCount} attempts were not recorded because a limit was reached, so callers may be missing.`,
    monitored && `The draft admits ${monitored}, which a file in monitor mode would refuse.`,
    unwritable.size > 0 &&
      `No rule is drafted for ${list(unwritable)}, because a name cannot be written in a rule.`,
  ].filter((one): one is string => Boolean(one))
}
