/** `settee guard`. */
import type { Shown } from '@settee/boot/internal/api'
import {
  connectionOptions,
  defineCommand,
  formatInstant,
  formatMs,
} from '@settee/boot/internal/cli'
import {
  formatLabel,
  paragraphs,
  print,
  printJson,
  renderTable,
  section,
} from '@settee/boot/internal/cli'
import type { Fields, ModuleCli } from '@settee/boot/internal/cli'
import type { ResponseOf } from '@settee/kit/internal'
import { guardApi } from './api.ts'
import { describeRule } from './cli/describe-rule.ts'
import { compactRules } from './dashboard-rules.ts'
import { kindLabels } from './labels.ts'
import type { Rule, RuleKind } from './rules.ts'

type Methods = typeof guardApi.methods
type ApiResponse<Name extends keyof Methods> = Shown<ResponseOf<Methods[Name]>>
type Counts = ApiResponse<'seconds'>['seconds'][number]

const countColumns = {
  passed: (one: Counts) => one.passedCount,
  refused: (one: Counts) => one.refusedCount,
  failed: (one: Counts) => one.errorCount,
  latency: (one: Counts) => (one.endedCount === 0 ? null : formatMs(one.sumMs / one.endedCount)),
}

const show = defineCommand({
  words: 'guard show',
  summary: 'Show the guarded resources and the rules of one application.',
  request: guardApi.methods.rules.requestSchema,
  options: connectionOptions,
  async run({ requests: [request = {}], client, isJson }) {
    const { application, namespace } = request
    const rules = await client.call(guardApi.methods.rules, request)
    const resources = (await client.call(guardApi.methods.resources)).filter(
      (one) => one.application === application && one.namespace === namespace,
    )
    if (isJson) return printJson({ application, namespace, resources, ...rules })
    print(paragraphs(renderResources(resources), section('Rules', renderRules(rules, '  none'))))
  },
})

export const cli: ModuleCli<Methods> = {
  summary: 'Rate limits and circuit breakers.',
  methods: {
    resources: { name: 'list', render: renderResources },
    seconds: {
      render: ({ seconds }) =>
        renderTable(seconds, {
          columns: { time: (one) => formatInstant(one.at), ...countColumns },
          empty: 'No calls in the last two minutes.',
        }),
    },
    rules: { render: (rules) => renderRules(rules, 'No rules.') },
    unmatched: {
      render: (names) =>
        renderTable(names, {
          columns: {
            application: (one) => one.application,
            namespace: (one) => one.namespace,
            name: (one) => one.resource,
            'most similar resource': (one) => one.nearest,
          },
          uncut: ['name'],
          empty: 'Every rule matches a resource.',
        }),
    },
  },
  commands: [show],
  // Rules are settings of an application, and may be pasted from Sentinel's dashboard.
  prepareFiles: {
    settings: (fields): Fields =>
      Object.fromEntries(
        Object.entries(fields).map(([key, value]) => [key, compactRules(key, value)]),
      ),
  },
}

function renderResources(resources: ApiResponse<'resources'>): string {
  return renderTable(resources, {
    columns: {
      application: ({ application, namespace }) =>
        namespace === 'default' ? application : `${application} (${namespace})`,
      resource: (one) => one.resource,
      ...countColumns,
    },
    uncut: ['resource'],
    optional: ['passed', 'failed', 'latency'],
    empty: 'No guarded resources.',
    footnote: ({ application, resource, openCount }) =>
      openCount > 0 && `${application}, ${resource}: open circuit breakers: ${openCount}`,
  })
}

function renderRules({ rules, gaps, instanceCount }: ApiResponse<'rules'>, empty: string): string {
  const rows = Object.entries<readonly Fields[]>(rules).flatMap(([kind, rulesOfKind]) =>
    rulesOfKind.map((rule, index) => ({ kind: kind as RuleKind, index, rule: rule as Rule })),
  )
  return renderTable(rows, {
    columns: {
      kind: ({ kind }) => formatLabel(kindLabels, 'kind', kind),
      resource: ({ rule }) => rule.resource,
      threshold: ({ rule }) => ('count' in rule ? rule.count : null),
    },
    uncut: ['resource'],
    empty,
    note: ({ kind, rule }) => describeRule(kind, rule),
    footnote({ kind, index }) {
      // A control plane of release 0.4.0 sends no gaps.
      const gap = (gaps as typeof gaps | undefined)?.find(
        (one) => one.kind === kind && one.index === index,
      )
      return (
        gap !== undefined &&
        `guard.${kind}[${index}] is not in force on ${gap.instanceCount} of ${instanceCount} instances, such as ${gap.sample[0]}.`
      )
    },
  })
}
