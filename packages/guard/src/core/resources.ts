/** The resources of a process, and which rules hold for each. */
import type { Direction } from '@settee/kit'
import type { Rule, RuleKind, Rules } from '../rules.ts'
import { AdaptiveLimit } from './adaptive.ts'
import { Breaker, type BreakerState } from './breaker.ts'
import { createFlowLimit } from './flow.ts'
import { HotParameter } from './hot-parameter.ts'
import { maxNameLength, type Limit } from './limit.ts'
import { Resource, type ActiveRule, type ResourcePorts } from './resource.ts'
import { SystemLimit, type Load } from './system.ts'

export interface Ports extends ResourcePorts {
  readonly readLoad: (nowMs: number) => Load
  readonly onFirstUse: (resource: Resource) => void
  readonly onBreaker: (rule: Rule<'degrade'>, state: BreakerState) => void
  readonly onMissingParameter: (rule: Rule<'param-flow'>) => void
}

/** Beyond so many, pieces of code that no rule names are counted together as {@link overflowName}. */
export const maxResources = 500
export const overflowName = '(others)'

export class Resources {
  readonly byName = new Map<string, Resource>()
  readonly #ports: Ports
  #rules: readonly ActiveRule[] = []

  constructor(ports: Ports) {
    this.#ports = ports
  }

  use(name: string, direction: Direction): Resource {
    const isFull =
      direction === 'local' && (this.byName.size >= maxResources || name.length > maxNameLength)
    const resource = this.byName.get(name) ?? this.#named(isFull ? overflowName : name)
    if (resource.direction === undefined) {
      resource.direction = direction
      this.#assign(resource)
      this.#ports.onFirstUse(resource)
    }
    return resource
  }

  /** Replaces all rules. One that is as before keeps its state: an open breaker stays open. */
  load(rules: Rules): void {
    const { readLoad, onBreaker, onMissingParameter } = this.#ports
    const before = Map.groupBy(this.#rules, ({ kind, rule }) => kind + JSON.stringify(rule))
    const activate = <Kind extends RuleKind>(kind: Kind, create: (rule: Rule<Kind>) => Limit) =>
      rules[kind].map((rule, index): ActiveRule => {
        const limit = before.get(kind + JSON.stringify(rule))?.shift()?.limit ?? create(rule)
        return { kind, index, rule, limit }
      })
    this.#rules = [
      ...activate('system', (rule) => new SystemLimit(rule, readLoad)),
      ...activate('param-flow', (rule) => new HotParameter(rule, () => onMissingParameter(rule))),
      ...activate('flow', (rule) =>
        createFlowLimit(rule, this.#named(rule.strategy === 1 ? rule.refResource! : rule.resource)),
      ),
      ...activate('adaptive', () => new AdaptiveLimit()),
      ...activate('degrade', (rule) => new Breaker(rule, (state) => onBreaker(rule, state))),
    ]
    for (const { rule } of this.#rules) if (rule.resource) this.#named(rule.resource)
    for (const resource of this.byName.values()) this.#assign(resource)
  }

  #named(name: string): Resource {
    const resource = this.byName.get(name) ?? new Resource(name, this.#ports)
    this.byName.set(name, resource)
    return resource
  }

  #assign(resource: Resource): void {
    resource.rules = this.#rules.filter(({ kind, rule }) =>
      kind === 'system' ? resource.direction === 'inbound' : rule.resource === resource.name,
    )
  }
}
