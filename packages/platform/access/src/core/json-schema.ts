/** The JSON Schema of a rule file, for editors. */
import {
  actions,
  callerPattern,
  listKeyOf,
  resourcePattern,
  sectionOf,
  sections,
} from './rule-file.ts'

const summaries: Readonly<Record<(typeof sections)[number], string>> = {
  contracts: 'By interface or app id, without version and group.',
  topics: 'By topic.',
  jobs: 'By job without its version; saga:NAME for a saga, workflow:NAME for a workflow.',
  settings: 'By the application that owns the settings.',
  state: 'By PREFIX||KEY, or by KEY under every key prefix.',
  locks: 'By PREFIX||NAME, or by NAME under every key prefix.',
  sequences: 'By PREFIX||NAME, or by NAME under every key prefix.',
  keys: 'By key of the key-value store.',
  groups: 'By consumer group.',
  transactions: 'By the name of the transaction.',
  resources: "By a branch's resource: the name or URL of a database, or the name of an action.",
}

const callers = { $ref: '#/$defs/callers' }

function describeRules(description: string, properties: object): object {
  return {
    description: `${description} A key is a name, PREFIX* or *.`,
    type: ['object', 'null'],
    propertyNames: { pattern: resourcePattern.source },
    additionalProperties: {
      type: 'object',
      minProperties: 1,
      properties,
      additionalProperties: false,
    },
  }
}

export function createRuleFileSchema(): object {
  const methods = { ...describeRules('By method.', { call: callers }), type: 'object' }
  const sectionSchemas = sections.map((section) => {
    const keys = actions.filter((action) => sectionOf[action] === section).map(listKeyOf)
    const lists = Object.fromEntries(keys.map((key) => [key, callers]))
    const properties = section === 'contracts' ? { ...lists, methods } : lists
    return [section, describeRules(summaries[section], properties)] as const
  })
  return {
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    title: 'Settee access rules',
    type: 'object',
    properties: {
      mode: { enum: ['enforce', 'monitor'], default: 'enforce' },
      ...Object.fromEntries(sectionSchemas),
      proxies: { ...callers, description: 'The gateways that may name callers at other sites.' },
    },
    patternProperties: { '^x-': {} },
    additionalProperties: false,
    $defs: {
      callers: {
        description: 'NAME, PREFIX*, * or anonymous, optionally with @SITE. A ! before it denies.',
        type: 'array',
        items: { type: 'string', pattern: callerPattern.source },
      },
    },
  }
}
