/** Rules are settings, so they are stored, validated and rolled out like any other setting. */
import { ruleJsonSchemas } from './rule-json-schemas.ts'
import { writtenRuleSchemas, type RuleKind } from './rules.ts'

/** The schema of a list of rules, which also provides its JSON Schema (Standard JSON Schema). */
function schemaOf<Kind extends RuleKind>(kind: Kind): (typeof writtenRuleSchemas)[Kind] {
  const schema = writtenRuleSchemas[kind]
  const jsonSchema = { input: () => ruleJsonSchemas[kind] }
  return { ...schema, '~standard': { ...schema['~standard'], jsonSchema } }
}

function defineRuleSetting<Kind extends RuleKind>(kind: Kind, summary: string) {
  return {
    type: 'json',
    default: [],
    isDynamic: true,
    schema: schemaOf(kind),
    summary,
  } as const
}

export const ruleSettings = {
  flow: defineRuleSetting('flow', 'Rules that limit calls per second or concurrent calls.'),
  degrade: defineRuleSetting('degrade', 'Circuit breaker rules.'),
  'param-flow': defineRuleSetting(
    'param-flow',
    'Rules that limit calls separately for each value of a request field.',
  ),
  system: defineRuleSetting('system', 'Rules that limit all inbound calls of the process.'),
  adaptive: defineRuleSetting(
    'adaptive',
    'Resources whose concurrency limit adapts automatically.',
  ),
}
