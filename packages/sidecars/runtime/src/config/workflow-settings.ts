/** Reads the section `workflow` of the `Configuration` that `--config` names. */
import type { Field } from '@settee/kit/internal'
import { readDurationMs } from '../protocol/times.ts'
import type { WorkflowSettings, WorkLimit } from './model.ts'

type Warn = (message: string) => void

// prettier-ignore
const limitKeys = {
  turn: ['maxConcurrentWorkflowInvocations', 'globalMaxConcurrentWorkflowInvocations', 'workflowConcurrencyLimits'],
  activity: ['maxConcurrentActivityInvocations', 'globalMaxConcurrentActivityInvocations', 'activityConcurrencyLimits'],
} as const
const knownKeys: ReadonlySet<string> = new Set([
  ...limitKeys.turn,
  ...limitKeys.activity,
  'stateRetentionPolicy',
])

/** @throws SETTEE_RUNTIME_BAD_OPTION. */
export function readWorkflowSettings(section: Field, warn: Warn): WorkflowSettings {
  for (const setting of section.entries())
    if (!knownKeys.has(setting.key)) warn(setting.describe('has no effect'))
  return {
    turnLimits: readLimits(section, limitKeys.turn, warn),
    activityLimits: readLimits(section, limitKeys.activity, warn),
    retentionMs: section.get('stateRetentionPolicy').optional(readRetention) ?? {},
  }
}

function readLimits(
  section: Field,
  keys: readonly [string, string, string],
  warn: Warn,
): WorkLimit[] {
  const [own, global, named] = [section.get(keys[0]), section.get(keys[1]), section.get(keys[2])]
  for (const setting of [global, named])
    if (setting.isSet) warn(setting.describe('limits each replica, and not all of them together'))
  const items = named.optional((list) => list.items()) ?? []
  return [
    ...items.flatMap((item) =>
      readLimit(item.get('maxConcurrent'), item.get('name').nonEmptyText()),
    ),
    ...readLimit(own),
    ...readLimit(global),
  ]
}

/** As in Dapr, a number below 1 means no limit. */
function readLimit(field: Field, name?: string): WorkLimit[] {
  const maxCount = Number(field.text('0'))
  if (!Number.isInteger(maxCount)) field.refuse('must be a whole number')
  return maxCount > 0 ? [{ name, maxCount }] : []
}

/** A misspelt key is refused, because `anyTerminal` would then purge what the key should keep. */
function readRetention(policy: Field): WorkflowSettings['retentionMs'] {
  const { anyTerminal, completed, failed, terminated } = policy.keys([
    'anyTerminal',
    'completed',
    'failed',
    'terminated',
  ])
  const read = (field: Field): number | undefined =>
    (field.isSet ? field : anyTerminal).optional(readDuration)
  return { COMPLETED: read(completed), FAILED: read(failed), TERMINATED: read(terminated) }
}

function readDuration(field: Field): number {
  try {
    return readDurationMs(field.key, field.text())
  } catch {
    return field.refuse('must be a duration such as 72h or 30m')
  }
}
