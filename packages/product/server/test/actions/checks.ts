/** What `actions.test.ts` checks of each row. */
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import type { Change } from '@settee/boot/internal'
import { until } from '@settee/test-support/until'
import type { Fields, Scenario, Site } from './row.ts'

type Prepared = Scenario & { readonly site: Site }
type Prepare = () => Promise<Prepared>

export async function checkRepetition(action: string, prepare: Prepare): Promise<void> {
  const scenario = await prepare()
  const { site, log } = scenario
  const before = await scenario.readState()
  assert.notDeepEqual(before, scenario.after)
  const request = await site.complete(action, scenario.request)
  const answers = await Promise.all([site.send(action, request), site.send(action, request)])
  answers.push(await site.send(action, request))
  const first = answers.find(({ status }) => status === 200)
  assert.ok(first, answers[0]!.text)
  for (const answer of answers.filter((one) => one !== first)) {
    if (scenario.isAnsweredOnce && answer.status !== 200)
      assert.match(answer.text, /SETTEE_HTTP_ALREADY_DONE/)
    else assert.equal(answer.text, first.text)
  }
  const change = await waitForOutcome(site, request)
  assert.equal(change.outcome, 'done', change.refusal)
  await waitForState(scenario, scenario.after)
  assert.match(change.message, log.message)
  for (const field of ['before', 'after'] as const) {
    const expected = log[field] ?? ''
    if (expected instanceof RegExp) assert.match(change[field], expected)
    else assert.equal(change[field], expected)
  }
  assert.equal(change.undo !== null, scenario.changeAgain !== undefined, 'has a revert')
  if (change.undo === null) return
  await site.call(revertOf(change), change.undo.request)
  await waitForState(scenario, before)
  assert.equal((await site.changesOf(request))[0]!.undo, null, 'can be reverted twice')
}

export async function checkConcurrentChange(action: string, prepare: Prepare): Promise<void> {
  const scenario = await prepare()
  const { site, interfere } = scenario
  const request = await site.complete(action, scenario.request)
  if (typeof interfere === 'string') {
    assert.ok(!('ifMatch' in request), 'an action with a precondition needs a concurrent change')
    assert.equal((await site.send(action, request)).status, 200)
  } else {
    await interfere()
    const state = await scenario.readState()
    const answer = await site.send(action, request)
    assert.ok([404, 409].includes(answer.status), `${answer.status} ${answer.text}`)
    await assertNotDone(scenario, action, request, state)
  }
  if (scenario.changeAgain !== undefined) await checkLateRevert(action, await prepare())
}

async function checkLateRevert(action: string, scenario: Prepared): Promise<void> {
  const { site } = scenario
  const request = await site.complete(action, scenario.request)
  await site.call(action, request)
  const change = await waitForOutcome(site, request)
  await scenario.changeAgain!()
  const state = await scenario.readState()
  assert.partialDeepStrictEqual(await site.changesOf(request), [{ undo: null, isSuperseded: true }])
  const answer = await site.send(revertOf(change), change.undo!.request)
  assert.equal(answer.status, 409, answer.text)
  assert.deepEqual(await scenario.readState(), state)
}

export async function checkFailure(action: string, prepare: Prepare): Promise<void> {
  const scenario = await prepare()
  const fields = { ...scenario.request, ...(await scenario.fail()) }
  const state = await scenario.readState()
  const request = await scenario.site.complete(action, fields)
  await scenario.site.send(action, request)
  await assertNotDone(scenario, action, request, state)
}

async function assertNotDone(scenario: Prepared, action: string, request: Fields, state: unknown) {
  const { site } = scenario
  const change = await waitForOutcome(site, request)
  assert.match(change.outcome, /^(refused|failed)$/)
  assert.partialDeepStrictEqual(change, { before: '', after: '', undo: null })
  assert.notEqual(change.refusal, '')
  assert.notEqual(change.message, site.methodOf(action).summary)
  await waitForState(scenario, state)
}

/** The request must have exactly one entry. */
async function waitForOutcome(site: Site, request: Fields): Promise<Change> {
  let changes: Change[] = []
  await until(async () => {
    changes = await site.changesOf(request)
    return changes.every(({ outcome }) => outcome !== 'pending' && outcome !== 'underWay')
  })
  assert.equal(changes.length, 1, 'entries in the change log')
  return changes[0]!
}

async function waitForState(scenario: Scenario, expected: unknown): Promise<void> {
  const isReached = async () => isDeepStrictEqual(await scenario.readState(), expected)
  // After a timeout, the assertion shows the difference.
  await until(isReached, { timeoutMs: 30_000, intervalMs: 20 }).catch(() => {})
  assert.deepEqual(await scenario.readState(), expected)
}

function revertOf({ module, undo }: Change): string {
  return `${module}.${undo!.method}`
}
