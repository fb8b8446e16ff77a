/** Records what a release answers about its stored state, and compares later answers with it. */
import assert from 'node:assert/strict'
import { eventually, type Api } from '../processes.ts'

/** Each recorded path, with a pattern that proves that the response holds the intended state. */
const recordedPaths: Readonly<Record<string, RegExp>> = {
  '/mq/topics/paid': /"delayedCount":1.*"group":"shipping","lag":3/,
  '/mq/topics/paid/messages': /order-1.*order-dead.*order-2/,
  '/mq/topics/paid/messages/@0': /"acknowledged"/,
  '/mq/topics/paid/messages/late': /"delayed"/,
  '/mq/topics/paid/groups/mail/dead': /cannot mail order-dead/,
  '/job/jobs/settle': /Asia\/Shanghai/,
  '/job/jobs/invoice/firings': /"dead".*"deferred"/,
  '/job/jobs/report/firings': /"running"/,
  '/job/calendars/bank': /12-25/,
  '/saga/sagas/payout/payout-1': /"resting"/,
  '/config/documents/shop/history': /"version":2.*"version":1/,
  '/config/documents/shop/difference?from=1': /shop\.Account:1\.0\.debit/,
  '/config/documents/notes.yaml?group=DEFAULT_GROUP': /你好/,
  '/alerts/quiets': /22:00-07:00/,
  '/alerts/rules': /shop_refunds_total/,
  '/sharding/rules/shop': /user_id/,
  '/access/rules/ledger': /billing/,
  '/access/rules/orders': /orders\.paid.*!reports/,
  '/access/tokens': /^(?=.*billing)(?=.*reports)(?=.*"revokedAt":\d)/,
  '/access/certificates': /(ab:?){32}/i,
  '/login/users': /"ada"/,
  '/system/changes': /fixture/,
}

/** A backup has no traces, so only the data folder is asked for this path. */
export const tracePath = '/observe/traces?key=order-failed'

/** Fields that describe the running processes or the time of the request; they only have to exist. */
const volatileFields: ReadonlySet<string> = new Set([
  // Becomes true five minutes after the snapshot was written.
  'isStuck',
  'now',
  'owed',
  'lagMs',
  'readyMs',
  'remainingMs',
  'durationMs',
  'consumers',
  'consumerCount',
  'workerCount',
  'sessionCount',
  'seriesCount',
  'attemptCount',
  'nextAttemptAt',
  'waitingFor',
  'lastError',
  // A later release may reword these texts.
  'sentence',
  'summary',
])

/** The fields that earlier releases have recorded under another name. */
const renamedFields: Readonly<Record<string, string>> = {
  needsPerson: 'needsOperator',
  order: 'action',
  sentence: 'message',
  standing: 'status',
}

/** The conditions of stored alert rules, and what they are converted to when they are read. */
const convertedValues: ReadonlyMap<unknown, string> = new Map([
  ['settee_need > 0', 'settee_incident > 0'],
  ['settee_trouble > 0', 'settee_module_problem > 0'],
])

/** The fixtures' job does not state `catchUp`, so it gets the current default in place of `last`. */
const changedDefaults: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ['/job/jobs/settle.options[catchUp].value', 'ask'],
  ['/job/jobs/settle.keepsTimes', true],
])

/** The run on the executor is shown as long once the fixture is older than half of its timeout. */
const volatilePaths = /^\/job\/jobs\/report\/firings\.items\[0\]\.(standing|why)$/
const executorRunStatus = '/job/jobs/report/firings.items[0].status'
const executorRunCounts = '/job/jobs/report/firings.counts'

/** Lists that may gain items, by a later release or by the test's own login. */
const growingLists = /^\/alerts\/rules$|^\/system\/changes$|\.options$/

export function recordResponses(
  api: Api,
  more: Readonly<Record<string, RegExp>>,
): Promise<Record<string, unknown>> {
  return waitForResponses(api, { ...recordedPaths, ...more })
}

/** Waits until the response to each path shows the intended state, and resolves with all of them. */
export async function waitForResponses(
  api: Api,
  patterns: Readonly<Record<string, RegExp>>,
): Promise<Record<string, unknown>> {
  const responses: Record<string, unknown> = {}
  for (const [path, pattern] of Object.entries(patterns)) {
    responses[path] = await eventually(async () => {
      const body = await api(`GET ${path}`)
      assert.match(JSON.stringify(body), pattern)
      return body
    })
  }
  return responses
}

export async function findChangedResponses(
  api: Api,
  responses: Readonly<Record<string, unknown>>,
): Promise<string[]> {
  const differences: string[] = []
  for (const [path, recorded] of Object.entries(responses)) {
    differences.push(...findDifferences(recorded, await api(`GET ${path}`), path))
  }
  return differences
}

/**
 * Describes each value of `recorded` that `current` lacks or has changed. An object may have gained
 * fields, but an array must have the same items in the same order unless it is a growing list.
 */
export function findDifferences(recorded: unknown, current: unknown, path: string): string[] {
  if (changedDefaults.has(path) && changedDefaults.get(path) === current) return []
  if (Array.isArray(recorded) && Array.isArray(current)) {
    if (growingLists.test(path)) {
      const items = new Map(current.map((item) => [keyOf(item), item]))
      return recorded.flatMap((item) =>
        findDifferences(item, items.get(keyOf(item)), `${path}[${keyOf(item)}]`),
      )
    }
    const [before, now] = [recorded.filter(isStable), current.filter(isStable)]
    if (before.length !== now.length)
      return [`${path} had ${before.length} items and has ${now.length}`]
    return before.flatMap((item, i) => findDifferences(item, now[i], `${path}[${i}]`))
  }
  if (isObject(recorded) && isObject(current)) {
    const fields = path === executorRunCounts ? { running: current['long'], ...current } : current
    return Object.entries(recorded).flatMap(([field, value]) => {
      const name = field in fields ? field : (renamedFields[field] ?? field)
      if (volatileFields.has(field) && name in fields) return []
      if (field === 'undo' && isSupersededRevert(value, fields)) return []
      return findDifferences(value, fields[name], `${path}.${field}`)
    })
  }
  if ((convertedValues.get(recorded) ?? recorded) === current || volatilePaths.test(path)) return []
  if (path === executorRunStatus && recorded === 'running' && current === 'long') return []
  return [`${path} was ${JSON.stringify(recorded)} and is ${JSON.stringify(current)}`]
}

/**
 * The change log no longer offers a revert that a later change has overtaken. The fixtures have a
 * token that was revoked afterwards, and settings and jobs that were changed again.
 */
function isSupersededRevert(undo: unknown, change: Record<string, unknown>): boolean {
  const action = `${String(change['module'])} ${String(isObject(undo) && undo['method'])}`
  const overtaken = ['access revokeToken', 'config revert', 'job remove']
  return change['isSuperseded'] === true && overtaken.includes(action)
}

function keyOf(item: { readonly id?: number; readonly name?: string }): string {
  return String(item.id ?? item.name)
}

/** Each start and each retry adds an entry to the timeline of an unfinished transaction. */
function isStable(item: unknown): boolean {
  return !isObject(item) || (item['kind'] !== 'resumed' && item['kind'] !== 'branchRetry')
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
