/** Translates the names that users write into those under which listeners check a right. */
import { accessNameOf, documentOwnerOf, type AccessAction } from '@settee/kit/internal'
import { fromQueueName, toQueueName } from './queue-names.ts'
import { listRules, sectionOf, type Rule, type RuleFile } from './rule-file.ts'

const queueNamePattern = /^[\w%|-]*$/
const parametersPattern = /(?<=[\w$])\([\w$.;<>?[\], ]*\)$/

/** The name under which the listeners check the resource or `prefix*` that a user has written. */
export function checkedNameOf(action: AccessAction, written: string): string {
  const star = written.endsWith('*') ? '*' : ''
  const name = star ? written.slice(0, -1) : written
  switch (sectionOf[action]) {
    case 'topics':
    case 'groups':
      return queueNamePattern.test(name) ? written : toQueueName(name) + star
    case 'contracts': {
      // Nacos writes `GROUP@@name`, and SOFARegistry `name:1.0@DEFAULT`. `GROUP@@*` is not all names.
      const [, inGroup] = /^(?:[^@]+@@)?(?:providers:)?([^@]+)(@[^@]+)?$/.exec(name) ?? []
      if (inGroup === undefined || (star && !name.endsWith(inGroup))) return written
      return accessNameOf(inGroup) + star
    }
    case 'jobs':
      return written.split('@', 1)[0]!
    case 'transactions':
      return written.replace(parametersPattern, '')
    default:
      return written
  }
}

/** A rule for a method covers all its overloads. */
export function checkedMethodOf(written: string): string {
  return written.replace(parametersPattern, '')
}

/** The reverse of {@link checkedNameOf} for the topics and groups of a runtime. */
export function writtenNameOf(action: AccessAction, checked: string): string {
  return ['topics', 'groups'].includes(sectionOf[action]) ? fromQueueName(checked) : checked
}

/** The rules at the places where the listeners look for them. */
export function translateRule(rule: Rule): readonly Rule[] {
  const { action, resource, method } = rule
  // Nacos checks the document `order.yaml` as the application `order`.
  const owner = sectionOf[action] === 'settings' && documentOwnerOf(resource)
  if (owner && owner !== resource) return [rule, { ...rule, resource: owner }]
  return [
    {
      ...rule,
      resource: checkedNameOf(action, resource),
      method: method && checkedMethodOf(method),
    },
  ]
}

const sectionsOfFormat1: readonly string[] = ['contracts', 'topics', 'jobs', 'settings']

/** Names the first thing in a file that release 0.2.0 would misread; undefined if there is none. */
export function findNewFeature(file: RuleFile): string | undefined {
  const section = Object.keys(file).find(
    (key) => key !== 'mode' && key !== 'proxies' && !sectionsOfFormat1.includes(key),
  )
  if (section !== undefined) return `the section ${section}`
  const rules = listRules(file)
  const entries = [...(file.proxies ?? []), ...rules.flatMap(({ callers }) => callers)]
  const denial = entries.find((entry) => entry.startsWith('!'))
  if (denial !== undefined) return `the denial ${JSON.stringify(denial)}`
  for (const rule of rules) {
    const { resource, method } = translateRule(rule).at(-1)!
    if (resource !== rule.resource) return `the name ${JSON.stringify(rule.resource)}`
    if (method !== rule.method) return `the name ${JSON.stringify(rule.method)}`
  }
  return undefined
}

/** Whether release 0.2.0 has stored the file with another meaning than it would have today. */
export function isOutdated({ rules, format }: { rules: RuleFile; format?: 2 }): boolean {
  return format === undefined && findNewFeature(rules) !== undefined
}
