/**
 * The rule schemas as JSON Schema, which every process sends to the control plane. They are written
 * out because the converter is several times their size. A test compares them with its result.
 */
import { maxNameLength } from './core/limit.ts'
import { callerPattern, defaultProbeTimeoutMs, maxRulesPerKind, type RuleKind } from './rules.ts'

function nullish(schema: object, fallback?: unknown): object {
  return { anyOf: [schema, { type: 'null' }], ...(fallback !== undefined && { default: fallback }) }
}

function choice(values: readonly number[], fallback: number): object {
  return nullish({ enum: values, type: 'number' }, fallback)
}

function strictObject(required: readonly string[], properties: object): object {
  return { type: 'object', properties, required, additionalProperties: false }
}

function listOf(items: object): object {
  return { type: 'array', items, maxItems: maxRulesPerKind }
}

const boolean = { type: 'boolean' }
const nonNegative = { type: 'number', minimum: 0, maximum: 1e12 }
const wholeNumber = { ...nonNegative, type: 'integer' }
const positiveInteger = { ...wholeNumber, minimum: 1 }
const name = { type: 'string', minLength: 1, maxLength: maxNameLength }
const queueingMs = { ...wholeNumber, maximum: 60_000 }
const threshold = nullish({ type: 'number' }, -1)

const sharedFields = {
  monitor: nullish(boolean, false),
  limitApp: nullish({ const: 'default' }),
  regex: nullish({ const: false }),
  id: {},
  app: {},
  ip: {},
  port: {},
  gmtCreate: {},
  gmtModified: {},
}

const flowRule = strictObject(['resource', 'count'], {
  resource: name,
  grade: choice([0, 1], 1),
  count: nonNegative,
  strategy: choice([0, 1], 0),
  refResource: nullish({ type: 'string' }),
  controlBehavior: choice([0, 1, 2, 3], 0),
  warmUpPeriodSec: nullish(positiveInteger, 10),
  maxQueueingTimeMs: nullish(queueingMs, 500),
  clusterMode: nullish(boolean, false),
  clusterConfig: nullish({
    type: 'object',
    properties: {
      thresholdType: choice([0, 1], 0),
      fallbackToLocalWhenFail: nullish(boolean, true),
    },
    required: [],
  }),
  ...sharedFields,
  limitApp: nullish({ ...name, pattern: callerPattern.source }),
  perCaller: nullish(boolean),
})

const degradeRule = strictObject(['resource', 'count', 'timeWindow'], {
  resource: name,
  grade: choice([0, 1, 2], 0),
  count: nonNegative,
  timeWindow: positiveInteger,
  minRequestAmount: nullish(positiveInteger, 5),
  slowRatioThreshold: nullish({ ...nonNegative, maximum: 1 }, 1),
  statIntervalMs: nullish(positiveInteger, 1000),
  probeNum: nullish(positiveInteger, 1),
  probeTimeoutMs: nullish(positiveInteger, defaultProbeTimeoutMs),
  cut: {},
  passCount: {},
  ...sharedFields,
})

const paramFlowItem = strictObject(['object', 'count'], {
  object: { type: 'string' },
  count: wholeNumber,
  classType: {},
})

const paramFlowRule = strictObject(['resource', 'count'], {
  resource: name,
  paramKey: nullish(name),
  paramIdx: nullish({ type: 'integer' }, 0),
  grade: choice([0, 1], 1),
  count: wholeNumber,
  durationInSec: nullish(positiveInteger, 1),
  burstCount: nullish(wholeNumber, 0),
  controlBehavior: choice([0, 2], 0),
  maxQueueingTimeMs: nullish(queueingMs, 0),
  paramFlowItemList: nullish({ type: 'array', items: paramFlowItem }, []),
  clusterMode: nullish({ const: false }),
  clusterConfig: {},
  ...sharedFields,
})

const systemRule = strictObject([], {
  qps: threshold,
  maxThread: threshold,
  avgRt: threshold,
  highestCpuUsage: nullish({ type: 'number', maximum: 1 }, -1),
  highestSystemLoad: threshold,
  resource: nullish({ const: '' }),
  ...sharedFields,
})

export const ruleJsonSchemas: Readonly<Record<RuleKind, object>> = {
  flow: listOf(flowRule),
  degrade: listOf(degradeRule),
  'param-flow': { ...listOf({ $ref: '#/$defs/0' }), $defs: { 0: paramFlowRule } },
  system: listOf(systemRule),
  adaptive: listOf(strictObject(['resource'], { resource: name, ...sharedFields })),
}
