/** Pure functions that select the relevant fields of a rule, for both the form and the list. */
import type { RuleKind } from '../src/rules.ts'
import type { GuardMessageKey } from './page-messages.ts'

/** A rule that is being edited. Fields that the form does not show are preserved. */
export type Draft = Readonly<Record<string, unknown>>

export interface Field {
  readonly name: string
  readonly label: GuardMessageKey
  /** The labels of the options, indexed by their value. */
  readonly choices?: readonly GuardMessageKey[]
  readonly isText?: true
}

/** New rules begin in monitor mode. */
export function newRule(kind: RuleKind, resource: string): Draft {
  const defaultsByKind = {
    flow: {
      resource,
      grade: 1,
      count: 100,
      controlBehavior: 0,
      warmUpPeriodSec: 10,
      maxQueueingTimeMs: 500,
    },
    degrade: {
      resource,
      grade: 1,
      count: 0.5,
      slowRatioThreshold: 0.5,
      minRequestAmount: 5,
      statIntervalMs: 10_000,
      timeWindow: 10,
      probeNum: 1,
    },
    'param-flow': { resource, grade: 1, count: 10, durationInSec: 1, burstCount: 0 },
    system: { highestCpuUsage: 0.9 },
    adaptive: { resource },
  }
  return { ...defaultsByKind[kind], monitor: true }
}

export function fieldsOf(kind: RuleKind, rule: Draft): readonly Field[] {
  const grade = Number(rule['grade'])
  const behavior = grade === 1 ? Number(rule['controlBehavior']) : 0
  const fields: Record<RuleKind, readonly (Field | GuardMessageKey | false)[]> = {
    flow: [
      { name: 'grade', label: 'grade', choices: ['concurrentCalls', 'calls'] },
      'count',
      Boolean(rule['limitApp']) &&
        rule['limitApp'] !== 'default' && { name: 'limitApp', label: 'limitApp', isText: true },
      rule['strategy'] === 1 && { name: 'refResource', label: 'refResource', isText: true },
      typeof rule['perCaller'] === 'boolean' && {
        name: 'perCaller',
        label: 'perCaller',
        choices: ['callersTogether', 'eachCaller'],
      },
      grade === 1 && {
        name: 'scope',
        label: 'scope',
        choices: ['perInstance', 'wholeCluster', 'pooled'],
      },
      grade === 1 && {
        name: 'controlBehavior',
        label: 'behavior',
        choices: ['refuse', 'warmUp', 'queue', 'warmUpQueue'],
      },
      behavior % 2 === 1 && 'warmUpPeriodSec',
      behavior >= 2 && 'maxQueueingTimeMs',
    ],
    degrade: [
      { name: 'grade', label: 'opensOn', choices: ['slowCalls', 'errorRatio', 'errorNumber'] },
      { name: 'count', label: grade === 0 ? 'slowMs' : grade === 1 ? 'ratioThreshold' : 'count' },
      grade === 0 && { name: 'slowRatioThreshold', label: 'ratioThreshold' },
      'minRequestAmount',
      'statIntervalMs',
      'timeWindow',
      'probeNum',
    ],
    'param-flow': [
      { name: 'paramKey', label: 'paramKey', isText: true },
      { name: 'grade', label: 'grade', choices: ['concurrentCalls', 'callsPerPeriod'] },
      'count',
      grade === 1 && 'durationInSec',
      grade === 1 && 'burstCount',
    ],
    system: [
      { name: 'qps', label: 'calls' },
      { name: 'maxThread', label: 'concurrentCalls' },
      'avgRt',
      'highestCpuUsage',
      'highestSystemLoad',
    ],
    adaptive: [],
  }
  const kindFields = fields[kind]
    .filter((one) => one !== false)
    .map((one) => (typeof one === 'string' ? { name: one, label: one } : one))
  return [...kindFields, { name: 'monitor', label: 'mode', choices: ['enforce', 'monitor'] }]
}

/** Returns an empty string if the field is unset or turned off. */
export function readField(rule: Draft, { name, choices }: Field): string {
  if (name === 'scope') {
    if (rule['clusterMode'] !== true) return '0'
    return (rule['clusterConfig'] as Draft | undefined)?.['thresholdType'] === 1 ? '1' : '2'
  }
  const value = (rule[name] ?? -1) as string | number
  return value === -1 ? '' : String(choices === undefined ? value : +value)
}

export function writeField(rule: Draft, { name, isText }: Field, text: string): Draft {
  if (name === 'monitor' || name === 'perCaller') return { ...rule, [name]: text === '1' }
  // A limit of concurrent calls is always per instance, and the form hides its scope.
  if (name === 'grade' && text === '0' && rule['clusterMode'] === true)
    return { ...rule, grade: 0, clusterMode: false }
  if (name === 'scope') {
    const clusterConfig = {
      ...(rule['clusterConfig'] as Draft),
      thresholdType: Number(text === '1'),
    }
    return { ...rule, clusterMode: text !== '0', clusterConfig }
  }
  return { ...rule, [name]: text === '' ? undefined : isText ? text : Number(text) }
}
