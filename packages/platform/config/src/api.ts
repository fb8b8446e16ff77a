/**
 * The admin API of config, used by the console and the command line. The settings of an application
 * are stored as a document that has the application's name and belongs to the group `SETTEE`.
 * Values are shown in the syntax of a command-line flag.
 */
import {
  countUpTo,
  forOperators,
  hiddenText,
  requestFields,
  withPreconditions,
  type Mask,
  type ShownBy,
} from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'

export { Startup } from './protocol/status.ts'

/** The group of the documents that hold the settings of applications. */
export const settingsGroup = 'SETTEE'
/** Shown in place of a secret. Setting a secret to this text leaves the secret unchanged. */
export const hidden = '(secret)'
/** The number of instances in one response of `show`. */
export const instancePageSize = 200

/** Such a group holds the state of another module, which alone knows what is valid there. */
export function isInternalGroup(group: string): boolean {
  return group.startsWith('SETTEE_')
}

/**
 * A structure can hold a secret under any name, as the headers in a sidecar's document do, so a viewer
 * gets none. Other values are masked as in a log.
 */
function hideValue(key: string, value: string | null, mask: Mask): string | null {
  if (value === null || ['', 'true', 'false', '[]', '{}', hidden].includes(value)) return value
  const isStructure = /^\s*[[{]|\n|^[\w-]+: /.test(value)
  return isStructure ? hiddenText : mask(key, value)
}

/** The change of one key. null means "not published": each process uses its startup value. */
export const Changed = v.object({
  /** The key of the setting, or `content` if the document does not hold settings. */
  key: v.string(),
  before: v.nullable(v.string()),
  after: v.nullable(v.string()),
})
export type Changed = ShownBy<typeof Changed>

/** A viewer never gets the content of a document, because it may have unencrypted passwords. */
const maskedChanges = v.array(
  forOperators(Changed, ({ key, before, after }: Changed, mask) => {
    const hide = (value: string | null): string | null =>
      key === 'content' ? value && hiddenText : hideValue(key, value, mask)
    return { key, before: hide(before), after: hide(after) }
  }),
)

export const InstanceRow = v.object({
  id: v.string(),
  ip: v.string(),
  /** `ahead`: the instance has settings that the control plane has lost. */
  state: v.picklist(['applied', 'pending', 'refused', 'ahead']),
  /** The last version that the instance has applied; 0 means none. */
  version: v.number(),
  isInRollout: v.boolean(),
  zone: v.string(),
  labels: v.record(v.string(), v.string()),
  refusal: forOperators(v.string()),
  since: v.number(),
})
export type InstanceRow = ShownBy<typeof InstanceRow>

const Traffic = v.object({ callCount: v.number(), errorCount: v.number(), sumMs: v.number() })

export const RolloutView = v.object({
  version: v.number(),
  /**
   * `released`: published to all instances. `takenBack`: rolled back by the health gate. `aborted`:
   * rolled back by an operator.
   */
  state: v.picklist(['running', 'released', 'takenBack', 'aborted']),
  /** Whether an operator has acknowledged the rollback by the health gate. */
  isAcknowledged: v.boolean(),
  /** What the rollout is waiting for, or why it ended, in English. */
  reason: forOperators(v.string()),
  /** The percentage of each step. `step` is the index of the current step. */
  steps: v.array(v.number()),
  step: v.number(),
  /** When the current step began, or when the rollout ended. */
  since: v.number(),
  holdMs: v.number(),
  manual: v.boolean(),
  /** What the percentages in `steps` refer to. */
  shareOf: v.picklist(['instances', 'users']),
  atAddresses: v.string(),
  withLabels: v.string(),
  inZone: v.string(),
  changes: maskedChanges,
  /**
   * `tried` is the traffic that the new version has served in this step. `control` is the baseline
   * traffic that the health gate compares it with.
   */
  tried: Traffic,
  control: Traffic,
})
export type RolloutView = ShownBy<typeof RolloutView>

const instanceCounts = {
  instanceCount: v.number(),
  appliedCount: v.number(),
  refusedCount: v.number(),
}

export const ApplicationRow = v.object({
  application: v.string(),
  namespace: v.string(),
  /** 0 until the first version is published. */
  version: v.number(),
  ...instanceCounts,
  isRollingOut: v.boolean(),
})
export type ApplicationRow = ShownBy<typeof ApplicationRow>

export const SettingRow = v.object({
  key: v.string(),
  /** null if no value is published. */
  value: v.nullable(v.string()),
  default: v.string(),
  /** The declared type, such as `integer` or `json`; empty if no instance declares the key. */
  type: v.string(),
  summary: v.string(),
  /** The JSON Schema of the value; null if there is none. */
  schema: v.unknown(),
})
export type SettingRow = ShownBy<typeof SettingRow>

export const ApplicationView = v.object({
  ...ApplicationRow.entries,
  settings: v.array(
    forOperators(SettingRow, (row: SettingRow, mask) => ({
      ...row,
      value: hideValue(row.key, row.value, mask),
      default: hideValue(row.key, row.default, mask),
    })),
  ),
  /** One page of the instances. Instances that have not applied their version are listed first. */
  instances: v.array(InstanceRow),
  /**
   * The running rollout, or the most recent rollout if no version has been published since it
   * ended.
   */
  rollout: v.nullable(RolloutView),
})
export type ApplicationView = ShownBy<typeof ApplicationView>

/** The result of publishing, returned when all instances have acknowledged or after two seconds. */
export const Release = v.object({
  /** The new version. After a dry run, or if nothing changed, this is the current version. */
  version: v.number(),
  /** `appliedCount` of a new rollout counts only the instances that have its version. */
  ...instanceCounts,
  changes: v.array(Changed),
  refusals: v.array(v.string()),
  /** Warnings about values that are valid but have no effect; absent if there are no warnings. */
  warnings: v.optional(v.array(v.string())),
})
export type Release = ShownBy<typeof Release>

export const VersionRow = v.object({
  version: v.number(),
  at: v.number(),
  state: v.picklist(['current', 'former', 'rollingOut', 'takenBack', 'removed']),
  by: v.string(),
  why: v.string(),
})
export type VersionRow = ShownBy<typeof VersionRow>

export const DocumentRow = v.object({
  dataId: v.string(),
  group: v.string(),
  namespace: v.string(),
  version: v.number(),
  /** The content type, such as `yaml`. It is only a hint for editors. */
  type: v.string(),
  at: v.number(),
})
export type DocumentRow = ShownBy<typeof DocumentRow>

/**
 * The size limit of a request body. It fits a document of the maximum length, even with escapes and
 * three bytes per character.
 */
const maxBodyBytes = 2 * 2 ** 20

const text = (summary: string) => v.pipe(v.string(), v.maxLength(256), v.description(summary))
const name = (summary: string) => v.pipe(text(summary), v.minLength(1))
const wholeNumber = (summary: string) =>
  v.pipe(v.number(), v.integer(), v.minValue(0), v.description(summary))
const flag = (summary: string) => v.optional(v.pipe(v.boolean(), v.description(summary)), false)

const namespace = v.optional(name('Environment.'), 'default')
const applicationFields = {
  application: name('Name of the application, such as stock.'),
  namespace,
}
const documentFields = {
  dataId: name('Name of the application or document.'),
  group: v.optional(name('Group of the document.'), settingsGroup),
  namespace,
}
const safetyOptions = {
  ifVersion: v.optional(
    wholeNumber('Fail unless this is the current version; 0 means that none is published.'),
  ),
  dryRun: flag('Validate and show the difference without changing anything.'),
}
const valueChangeFields = {
  ...applicationFields,
  /** A string is parsed like a flag's value, null unsets the key, and any other value is JSON. */
  values: v.pipe(
    v.record(v.string(), v.unknown()),
    v.description('Keys and values, such as shop.hotLimit=3.'),
  ),
  ...safetyOptions,
  undeclared: flag(
    'Accept keys that no instance has declared yet, without validation. Never use this for secrets.',
  ),
}

/** The options of a rollout. An instance is eligible if it matches all three selectors. */
const planFields = {
  steps: v.optional(
    v.pipe(
      text(
        'Percentage of each step, in rising order; after the last step all instances get the version.',
      ),
      v.regex(/^(100|[1-9]\d?)(, *(100|[1-9]\d?))*$/, 'must be percentages such as 10,50,100'),
    ),
    '10,50,100',
  ),
  shareOf: v.optional(v.picklist(['instances', 'users']), 'instances'),
  atAddresses: v.optional(
    text('Only instances with these IP addresses or ids, comma-separated.'),
    '',
  ),
  withLabels: v.optional(text('Only instances with these labels, such as canary=yes,team=a.'), ''),
  inZone: v.optional(text('Only instances in this zone.'), ''),
  holdMs: v.optional(wholeNumber('Minimum duration of each step, in ms.'), 60_000),
  manual: flag('Advance only with `advance`; automatic rollback stays on.'),
  minCalls: v.optional(
    wholeNumber('Calls that a step needs before it counts as healthy; 0 requires none.'),
    20,
  ),
  maxErrorRise: v.optional(wholeNumber('Maximum rise of the error rate, in percentage points.'), 5),
  maxLatencyRise: v.optional(wholeNumber('Maximum rise of the mean latency, in percent.'), 100),
}

/** The default options of a rollout. */
export const planDefaults = v.getDefaults(v.object(planFields))

const rolloutFields = {
  ...applicationFields,
  ofVersion: v.optional(wholeNumber('Fail unless the rollout is for this version.')),
}

const contract = defineContract('settee.Config', {
  applications: method({
    http: 'GET /applications',
    summary: 'List the applications that have settings, and how many instances have applied them.',
    request: v.object({}),
    response: v.array(ApplicationRow),
  }),
  show: method({
    http: 'GET /applications/:application',
    summary: 'Show the settings, instances and rollout of an application.',
    request: v.object({
      ...applicationFields,
      skip: v.optional(wholeNumber('Number of instances to skip; up to 200 are shown.'), 0),
    }),
    response: ApplicationView,
  }),
  set: method({
    http: 'POST /applications/:application/set',
    maxBodyBytes,
    summary: 'Publish values to all instances immediately; other keys are unchanged.',
    request: v.object(valueChangeFields),
    response: Release,
  }),
  unset: method({
    http: 'POST /applications/:application/unset',
    summary: 'Unset keys, so that each process returns to its startup value.',
    request: v.object({
      ...applicationFields,
      keys: v.array(name('A key to unset.')),
      ...safetyOptions,
    }),
    response: Release,
  }),
  replace: method({
    http: 'POST /applications/:application/replace',
    maxBodyBytes,
    summary: 'Publish these values and unset all other keys, except secrets.',
    applies: 'settings',
    request: v.object(valueChangeFields),
    response: Release,
  }),
  rollout: method({
    http: 'POST /applications/:application/rollout',
    maxBodyBytes,
    summary: 'Publish values in steps, with automatic rollback if errors or latency rise.',
    request: v.object({ ...valueChangeFields, ...planFields }),
    response: v.object({ outcome: v.string(), ...Release.entries }),
  }),
  advance: method({
    http: 'POST /applications/:application/advance',
    summary: 'Advance a rollout to its next step now, without waiting for the health gate.',
    request: v.object({
      ...rolloutFields,
      all: flag('Skip the remaining steps and publish to all instances.'),
    }),
    response: RolloutView,
  }),
  abort: method({
    http: 'POST /applications/:application/abort',
    summary: 'Roll back a running rollout, or acknowledge an automatic rollback.',
    request: v.object(rolloutFields),
    response: RolloutView,
  }),
  adopt: method({
    http: 'POST /applications/:application/adopt',
    summary: 'Recover settings that the control plane has lost from the running instances.',
    request: v.object({ ...applicationFields, ...safetyOptions }),
    response: Release,
  }),
  forget: method({
    http: 'POST /applications/:application/forget',
    summary: 'Take an application that no longer runs off the lists, and keep its history.',
    request: v.object({
      ...applicationFields,
      force: flag('Also unset its published values and secrets.'),
      ...safetyOptions,
    }),
    response: Release,
  }),
  history: method({
    http: 'GET /documents/:dataId/history',
    summary: 'List the versions of an application or document, newest first.',
    request: v.object(documentFields),
    response: v.array(VersionRow),
  }),
  difference: method({
    http: 'GET /documents/:dataId/difference',
    summary: 'Show the differences between two versions.',
    request: v.object({
      ...documentFields,
      from: v.optional(
        wholeNumber(
          'The older version; 0 means empty. Default: the version that --to was based on.',
        ),
      ),
      to: v.optional(wholeNumber('The newer version. Default: the current version.')),
    }),
    response: maskedChanges,
  }),
  revert: method({
    http: 'POST /documents/:dataId/revert',
    summary: 'Publish the content of an earlier version as a new version.',
    request: v.object({
      ...documentFields,
      to: wholeNumber('The version to revert to; 0 means empty.'),
      ...safetyOptions,
    }),
    response: Release,
  }),
  documents: method({
    http: 'GET /documents',
    summary: 'List the documents of all groups, most recently changed first.',
    request: v.object({
      limit: countUpTo(10_000, 500),
      skip: requestFields.skip,
    }),
    response: v.array(DocumentRow),
  }),
  document: method({
    http: 'GET /documents/:dataId',
    role: 'operator',
    summary: 'Show the content of a document.',
    request: v.object({
      ...documentFields,
      atVersion: v.optional(wholeNumber('Show this version instead of the current one.')),
    }),
    response: v.object({ ...DocumentRow.entries, content: v.string() }),
  }),
  publish: method({
    http: 'POST /documents/:dataId/publish',
    maxBodyBytes,
    summary: 'Create a document, or replace its content.',
    request: v.object({
      ...documentFields,
      content: v.string(),
      type: v.optional(text('Content type, such as yaml; a hint for editors.')),
      ...safetyOptions,
    }),
    response: Release,
  }),
  remove: method({
    http: 'POST /documents/:dataId/remove',
    summary: 'Remove a document and keep its history.',
    request: v.object({ ...documentFields, ...safetyOptions }),
    response: Release,
  }),
})

type Names<Field extends string> = Readonly<Record<Field | 'namespace', string>>

const applicationOf = ({ application, namespace }: Names<'application'>) => ({
  application,
  namespace,
})
const documentOf = ({ dataId, group, namespace }: Names<'dataId' | 'group'>) => ({
  dataId,
  group,
  namespace,
})

function currentVersionOf(history: readonly VersionRow[]): number {
  return history.find(({ state }) => state !== 'rollingOut' && state !== 'takenBack')?.version ?? 0
}

const sameSettings = {
  read: 'show',
  request: applicationOf,
  select: ({ version }: ApplicationRow) => version,
} as const
const sameDocument = { read: 'history', request: documentOf, select: currentVersionOf } as const

/** `server/change-log.ts` builds the values of `abort` and `revert` for the reverts of changes. */
export const configApi = withPreconditions(contract, {
  set: sameSettings,
  unset: sameSettings,
  replace: sameSettings,
  rollout: sameSettings,
  adopt: sameSettings,
  forget: sameSettings,
  advance: {
    read: 'show',
    request: applicationOf,
    select: ({ rollout }, { all }) =>
      rollout && {
        version: rollout.version,
        state: rollout.state,
        ...(!all && { step: rollout.step }),
      },
  },
  // A rollback is right at every step.
  abort: {
    read: 'show',
    request: applicationOf,
    select: ({ rollout }) =>
      rollout && {
        version: rollout.version,
        state: rollout.isAcknowledged ? 'acknowledged' : rollout.state,
      },
  },
  publish: sameDocument,
  remove: sameDocument,
  revert: {
    read: 'history',
    request: documentOf,
    select: (history, { to }) => ({
      version: currentVersionOf(history),
      canRevert:
        history[0]?.state !== 'rollingOut' &&
        (to === 0 || history.some((one) => one.version === to)),
    }),
  },
})
