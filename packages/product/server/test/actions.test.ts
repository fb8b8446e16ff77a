/**
 * Sends every action of the HTTP API twice, after a concurrent change, and so that it fails. Each
 * time it compares the change log with the real state, and tries the revert. The rows are in
 * `actions/`. `ACTIONS=tx,mq.revive` selects modules or actions.
 */
// Needs its own process: two rows lower a limit of the module access.
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { createControlPlane } from '../src/index.ts'
import { checkConcurrentChange, checkFailure, checkRepetition } from './actions/checks.ts'
import { durableRows } from './actions/durable.ts'
import { installationRows } from './actions/installation.ts'
import { platformRows } from './actions/platform.ts'
import { workRows } from './actions/work.ts'

const rows = { ...installationRows, ...platformRows, ...workRows, ...durableRows }
const selection = process.env['ACTIONS']?.split(',')
const isSelected = (action: string): boolean =>
  selection?.some((one) => `${action}.`.startsWith(`${one}.`)) ?? true

test('every action of the API has a row', () => {
  const actions = createControlPlane().modules.flatMap(({ name, api, isClientApi }) =>
    Object.entries(isClientApi ? {} : (api?.methods ?? {}))
      .filter(([, { http, role }]) => http && !http.startsWith('GET ') && role !== 'service')
      .map(([method]) => `${name}.${method}`),
  )
  assert.deepEqual(
    Object.keys(rows).filter(isSelected).toSorted(),
    actions.filter(isSelected).toSorted(),
  )
})

const selected = Object.entries(rows).filter(([action]) => isSelected(action))
for (const [start, group] of Map.groupBy(selected, ([, row]) => row.start)) {
  const modules = new Set(group.map(([action]) => action.split('.')[0]))
  describe([...modules].join(', '), () => {
    const stack = new AsyncDisposableStack()
    after(() => stack.disposeAsync())
    let shared
    for (const [action, row] of group) {
      const checks = {
        'happens once, is recorded, and is reverted if it can be': checkRepetition,
        'is not applied to a subject that has changed': checkConcurrentChange,
        'is recorded as not done if it fails': checkFailure,
      }
      for (const [title, check] of Object.entries(checks)) {
        test(`${action} ${title}`, { timeout: 120_000 }, async () => {
          await using own = new AsyncDisposableStack()
          await check(action, async () => {
            const site = await (row.needsOwnSite ? start(own) : (shared ??= start(stack)))
            const name = `n${crypto.randomUUID().slice(0, 8)}`
            return { site, ...(await row.prepare(site, name, own)) }
          })
        })
      }
    }
  })
}
