/** Finds the names in rules that match nothing. A rule for such a name protects nothing. */
import type { AccessAction } from '@settee/kit/internal'
import { CallerList, lowerFirst, PatternMap } from './patterns.ts'
import { shortNameOf } from './resource-names.ts'
import { anonymous, findKeyStart, listRules, sectionOf, splitCallers } from './rule-file.ts'
import type { Rule } from './rule-file.ts'
import { listCheckedRules, type Attempt, type NamedRuleFile } from './rule-set.ts'

/** A resource, method or caller that a file names. */
export interface RuleName {
  /** The same in all files that name the same thing. @format */
  readonly id: string
  readonly file: string
  /** A section, `contracts.CONTRACT.methods`, or `callers`. */
  readonly place: string
  readonly written: string
  /** Undefined for a caller. */
  readonly rule: Pick<Rule, 'action' | 'resource' | 'method'> | undefined
  /** Why the name is most likely a mistake, and what to write; undefined if it looks right. */
  readonly mistake: string | undefined
}

const listAdvice = 'it looks like a list; write each name separately'
const wildcardAdvice = 'it looks like a pattern, but the only wildcard is * at the end'

/** By section; the first that matches counts. */
const mistakes: readonly (readonly [section: RegExp, name: RegExp, advice: string])[] = [
  [/./, /^\s|\s$/, 'it begins or ends with a space'],
  [/./, /^!/, 'only a caller can be denied, with one ! before it'],
  [/^(?!resources|transactions)/, /^[^(]*[,;]/, listAdvice],
  [/^(?!resources)/, /^\^|\$$|[.:/][>#+]$|^[>#]$|[{?]|\[.*-.*\]|\\/, wildcardAdvice],
  [
    /topics/,
    /^%RETRY%/,
    'the queue has no retry topics; name the topic, or the group under groups',
  ],
  [/topics|groups/, /^.{128}/, 'the queue has no name of that length'],
  [/contracts/, /^\/|\/[A-Za-z]\w*$|#/, 'name only the contract, and its methods under methods'],
  [/contracts/, /@@\*$/, 'a rule applies to all groups of Nacos; name the services'],
  [/methods/, /[^\p{L}\p{N}_$*()[\]<>,. ]|^[^(]*[. ]/u, 'write only the name of the method'],
  [/jobs/, /[^\p{L}\p{N}_.:*-]|^[_.:-]/u, 'the name of a job has only letters, digits and _ . : -'],
  [/state|locks|sequences/, /^[^|]+\|[^|]*$/, 'a key prefix ends with ||'],
  [/callers/, /\s/, listAdvice],
  [/callers/, /^$/, 'the name after ! is missing'],
]

function findMistake(place: string, name: string): string | undefined {
  const section = place.endsWith('.methods') ? 'methods' : place
  return mistakes.find(([where, pattern]) => where.test(section) && pattern.test(name))?.[2]
}

/** `enqueue` and `run` check different names for a job of XXL-Job, so they count separately. */
function scopeOf(action: AccessAction): string {
  return sectionOf[action] === 'jobs' ? action : sectionOf[action]
}

/** A caller is listed only if it is denied or looks wrong, since any other mistake ends in a refusal. */
export function listNames(file: NamedRuleFile): readonly RuleName[] {
  const names = new Map<string, RuleName>()
  const add = (key: unknown[], place: string, written: string, rule?: RuleName['rule']): void => {
    const [id, mistake] = [JSON.stringify(key), findMistake(place, written)]
    if (written !== '*') names.set(id, { id, file: file.name, place, written, rule, mistake })
  }
  for (const written of listRules(file.rules)) {
    const { action, resource, method, callers } = listCheckedRules(written, file).at(-1)!
    const [section, rule] = [sectionOf[action], { action, resource, method: undefined }]
    add([scopeOf(action), resource], section, written.resource, rule)
    if (method !== undefined) {
      const place = `${section}.${written.resource}.methods`
      add([section, resource, lowerFirst(method)], place, written.method!, { ...rule, method })
    }
    const { admitted, denied } = splitCallers(callers)
    for (const caller of [...denied, ...admitted.filter((one) => findMistake('callers', one))])
      if (caller !== anonymous) add(['callers', caller], 'callers', caller)
  }
  return [...names.values()]
}

/** Removes from a list of names those that match what it is shown. */
export class UnusedNames {
  readonly #remaining: Map<string, RuleName>
  readonly #byScope = new Map<string, PatternMap<RuleName[]>>()
  readonly #callers: (readonly [RuleName, CallerList])[] = []
  readonly #seenCallers = new Set<string>()

  constructor(names: readonly RuleName[]) {
    this.#remaining = new Map(names.map((name) => [name.id, name]))
    for (const name of this.#remaining.values()) {
      if (name.rule === undefined) {
        this.#callers.push([name, new CallerList().add([name.written])])
        continue
      }
      const scope = scopeOf(name.rule.action)
      if (!this.#byScope.has(scope)) this.#byScope.set(scope, new PatternMap())
      this.#byScope
        .get(scope)!
        .getOrCreate(name.rule.resource, () => [])
        .push(name)
    }
  }

  has({ id }: RuleName): boolean {
    return this.#remaining.has(id)
  }

  /** The actions for whose resources there are unused names. */
  get actions(): ReadonlySet<AccessAction> {
    const rules = this.#remaining.values().flatMap(({ rule }) => (rule ? [rule] : []))
    return new Set(rules.filter(({ method }) => method === undefined).map(({ action }) => action))
  }

  seeAttempt({ caller, action, resource, member }: Attempt): void {
    this.seeCaller(caller)
    this.seeResource(action, resource, member)
  }

  seeCaller(caller: string): void {
    if (this.#seenCallers.has(caller)) return
    this.#seenCallers.add(caller)
    for (const [{ id }, list] of this.#callers)
      if (list.includes(caller)) this.#remaining.delete(id)
  }

  seeResource(action: AccessAction, resource: string, member = ''): void {
    const patterns = this.#byScope.get(scopeOf(action))
    if (patterns === undefined) return
    for (const { id, rule } of matchResource(patterns, action, resource)) {
      const method = rule!.method && lowerFirst(rule!.method)
      const isMatch =
        method === undefined ||
        method === lowerFirst(member) ||
        (method.endsWith('*') && lowerFirst(member).startsWith(method.slice(0, -1)))
      if (isMatch) this.#remaining.delete(id)
    }
  }
}

function matchResource(
  patterns: PatternMap<RuleName[]>,
  action: AccessAction,
  resource: string,
): readonly RuleName[] {
  const keyStart = findKeyStart(action, resource)
  const shortName = action === 'register' ? shortNameOf(resource) : resource.slice(keyStart)
  const names = patterns.match(resource).flat()
  if (shortName === resource) return names
  const separator = keyStart > 0 ? '||' : ':'
  return [
    ...names.filter(({ rule }) => rule!.resource.includes(separator)),
    ...patterns.match(shortName).flat(),
  ]
}
