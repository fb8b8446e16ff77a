/** Translates MOSN's stream filter `flowControlFilter`, whose rules are those of Sentinel for Go. */
import { checkRules, type WrittenRules } from '@settee/guard/internal'
import { messageOf } from '@settee/kit/internal'
import { readFixedAnswer } from '../answers.ts'
import type { Field } from '../field.ts'
import type { PathLimits } from '../model.ts'
import type { Translation } from './translation.ts'

interface FlowRule {
  readonly resource: string
  readonly refResource?: string
  readonly [setting: string]: unknown
}

export interface FlowControl {
  /** Undefined if no filter has any. */
  readonly rules: WrittenRules | undefined
  /** The paths that the rules limit or count. */
  readonly resources: readonly string[]
}

const defaultRefusal = { kind: 'respond', status: 509, body: 'current request is limited' } as const

/** All filters of a process share one set of rules. Each filter that has rules replaces it. */
export function translateFlowRules(listeners: readonly Field[], mosn: Translation): FlowControl {
  const sets = listeners
    .flatMap((listener) => listener.get('stream_filters').list())
    .filter((filter) => filter.get('type').text('') === 'flowControlFilter')
    .map((filter) => filter.get('config').get('rules').list())
    .filter((rules) => rules.length > 0)
    .map((rules) => rules.map((rule) => translateRule(rule, mosn)))
  if (new Set(sets.map((one) => JSON.stringify(one))).size > 1)
    mosn.differ('as in MOSN, the rules of the last flowControlFilter replace those of all others')
  const flow = sets.at(-1) ?? []
  const names = flow.flatMap(({ resource, refResource }) => [resource, refResource ?? resource])
  return {
    rules: flow.length > 0 ? ({ flow } as WrittenRules) : undefined,
    resources: [...new Set(names)],
  }
}

/** Returns undefined if the filter limits nothing. */
export function translateFlowFilter(
  config: Field,
  { resources }: FlowControl,
  mosn: Translation,
): PathLimits | undefined {
  mosn.ignore(config, 'app_name', 'log_path')
  // MOSN's own callbacks read neither.
  mosn.skip(config, 'monitor', 'direction')
  const keyType = config.get('limit_key_type')
  if (!['PATH', 'URI'].includes(keyType.text('PATH'))) mosn.reject(keyType, 'must be PATH or URI')
  const [status, body] = [config.get('action').get('status'), config.get('action').get('body')]
  const refusal = readFixedAnswer(status.integer(200, 599, defaultRefusal.status), body)
  if (!config.get('global_switch').boolean(false)) {
    mosn.differ('as in MOSN, a flowControlFilter without global_switch limits nothing')
    return undefined
  }
  mosn.differ('as in MOSN, flowControlFilter limits only HTTP/1.1 requests')
  return {
    key: keyType.text('PATH') === 'PATH' ? 'path' : 'target',
    resources,
    refusal: body.isSet ? refusal : { ...refusal, body: defaultRefusal.body },
  }
}

function translateRule(rule: Field, mosn: Translation): FlowRule {
  // These are fields of Sentinel for Java, which Sentinel for Go does not read.
  mosn.skip(rule, 'id', 'limitapp', 'grade', 'strategy')
  const read = (key: string, max = 2 ** 32): number => rule.get(key).integer(0, max, 0)
  const [warmsUp, queues] = [read('tokencalculatestrategy', 1), read('controlbehavior', 1)]
  const isRelated = read('relationstrategy', 1) === 1
  const refResource = rule.get('refresource').text('')
  const [warmUpPeriodSec, maxQueueingTimeMs] = [read('warmupperiodsec'), read('maxqueueingtimems')]
  if (![0, 1000].includes(read('statintervalinms')))
    mosn.reject(rule.get('statintervalinms'), 'must be 1000; other intervals are not supported')
  if (![0, 3].includes(read('warmupcoldfactor')) && warmsUp === 1)
    mosn.reject(rule.get('warmupcoldfactor'), 'must be 3; other factors are not supported')
  const translated = {
    resource: rule.get('resource').nonEmptyText(),
    count: rule.get('threshold').number(0, Number.MAX_SAFE_INTEGER, 0),
    controlBehavior: warmsUp + 2 * queues,
    ...(warmsUp === 1 && { warmUpPeriodSec }),
    ...(queues === 1 && { maxQueueingTimeMs }),
    ...(isRelated && { strategy: 1, refResource }),
  }
  try {
    checkRules({ flow: [translated] } as WrittenRules)
  } catch (error) {
    mosn.reject(rule, `is not supported: ${messageOf(error)}`)
  }
  return translated
}
