/** Tests the retry without a step, and what operators and callers learn about a failure. */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { monitorSharding } from '@settee/dbproxy'
import { propagateFetch } from '@settee/http/fetch'
import { routesOf } from '@settee/http/route'
import { schedulerOf } from '@settee/scheduler/internal/module'
import type { BulkResult } from '@settee/workflow/internal/api'
import * as v from 'valibot'
import { callCommand } from '../test/support/call-command.ts'
import { openWorkflows } from '../test/support/workflow-commands.ts'
import {
  createApp,
  defineSaga,
  defineWorkflow,
  orchestrate,
  refuse,
  workflowEvent,
  workflowRequest,
} from './index.ts'
import { jobs, locks, producer, sagas, transactions, workflows, type Flow } from './index.ts'

const once = { maxAttempts: 1 }
const undoable = { compensate() {} }

/** A step whose name starts with `bank` fails while the bank is down. */
function createBank() {
  const bank = { isDown: true, did: [] as string[] }
  const stepsOf =
    (flow: Flow) =>
    (name: string, options = {}) => {
      const run = () => {
        if (bank.isDown && name.startsWith('bank')) throw new Error(`${name} is down`)
        bank.did.push(name)
        return name
      }
      return flow.step(name, run, { ...once, ...options })
    }
  return { bank, stepsOf }
}

type RunStep = (name: string, options?: object) => Promise<string>

const scenarios: Record<string, [(step: RunStep) => Promise<unknown>, string[]]> = {
  'repeats an undone step, and keeps the result of a later one': [
    async (step) => {
      await step('hold', undoable)
      assert.equal(await step('mail', { keep: true }), 'mail')
      await step('bank')
    },
    ['hold', 'bank'],
  ],
  'repeats all concurrent steps that have failed, and no other': [
    async (step) => {
      const ends = await Promise.allSettled([step('bank1'), step('mail'), step('bank2')])
      for (const end of ends.toReversed()) if (end.status === 'rejected') throw end.reason
    },
    ['bank1', 'bank2'],
  ],
  'keeps a failure that the code has handled': [
    async (step) => {
      await step('hold', undoable)
      await step('bank-card', undoable).catch(() => step('other-card', { keep: true }))
      await step('bank')
    },
    ['hold', 'bank'],
  ],
  'does not start a step that has lost a race': [
    async (step) => {
      await step('wire', { kind: 'pivot' })
      await Promise.race([step('bank-card'), step('other-card')])
      await step('bank')
    },
    ['bank'],
  ],
  'reaches every step that is stuck after a pivot': [
    async (step) => {
      await step('wire', { kind: 'pivot' })
      await Promise.all([step('bank1'), step('bank2')])
    },
    ['bank2', 'bank1'],
  ],
}

for (const [name, [run, repeated]] of Object.entries(scenarios))
  it(`a retry ${name}`, async () => {
    const { bank, stepsOf } = createBank()
    const pay = defineWorkflow('pay', (flow) => run(stepsOf(flow)))
    await using test = await openWorkflows(orchestrate(pay))
    await test.workflow('start pay a')
    await test.workflow('retry pay a')
    Object.assign(bank, { isDown: false, did: [] })
    await test.workflow('retry pay a')
    assert.equal((await test.show('pay a')).status, 'succeeded')
    assert.deepEqual(bank.did, repeated)
    await assert.rejects(test.workflow('retry pay a'), { code: /CONFLICT|REFUSED/ })
  })

it('a retry asks before it overlooks a reaction to the failure, or repeats the effects of a child', async () => {
  const { bank, stepsOf } = createBank()
  const pay = defineWorkflow('pay', async (flow, isUndone: boolean): Promise<unknown> => {
    const step = stepsOf(flow)
    if (flow.id === 'reaction') return step('bank').finally(() => step('store-status'))
    if (flow.id === 'kept' || flow.id === 'undone') return flow.child(pay, flow.id === 'undone')
    return step('bank', isUndone ? undoable : {})
  })
  await using test = await openWorkflows(orchestrate(pay))
  for (const id of ['reaction', 'kept', 'undone']) await test.workflow(`start pay ${id}`)
  Object.assign(bank, { isDown: false, did: [] })
  await assert.rejects(
    test.workflow('retry pay reaction'),
    /"store-status#1" began after.*--accept-risk/,
  )
  await assert.rejects(test.workflow('retry pay kept'), /new idempotency keys.*--accept-risk/)
  await test.workflow('retry pay reaction --accept-risk')
  await test.workflow('retry pay undone')
  assert.deepEqual(bank.did, ['bank', 'store-status', 'bank'])
})

it('a bulk retry reaches each workflow once, and omits refusals, children and earlier runs', async () => {
  const { bank, stepsOf } = createBank()
  const pay = defineWorkflow('pay', async (flow): Promise<void> => {
    await flow.step('check', () => flow.id !== 'declined' || Promise.reject(refuse('no')), once)
    await (flow.id === 'parent' ? flow.child(pay, undefined) : stepsOf(flow)('bank'))
  })
  await using test = await openWorkflows(orchestrate(pay))
  for (const id of ['a', 'declined', 'parent']) await test.workflow(`start pay ${id}`)
  async function bulk(flags = ''): Promise<string[]> {
    const outcomes: string[] = []
    for (let before: string | null = ''; before !== null;) {
      const line = `workflow bulk retry pay --only failed --accept-risk --limit 1${flags}${before}`
      const { items, next }: BulkResult = await test.ask(line)
      outcomes.push(
        ...items.map(({ id, outcome }) => `${id} ${outcome.replace('followed', 'waiting')}`),
      )
      before = next && ` --before ${next}`
    }
    return outcomes.sort()
  }
  const all = await bulk(' --dry-run --include-refused --include-children')
  assert.equal(all.filter((one) => one.endsWith(' selected')).length, 4)
  assert.deepEqual(await bulk(), [
    'a waiting',
    'declined omitted.refusal',
    'parent waiting',
    'pay:parent:child1 omitted.child',
  ])
  bank.isDown = false
  assert.deepEqual((await bulk()).slice(0, 2), ['a waiting', 'declined omitted.refusal'])
  assert.deepEqual(bank.did, ['bank', 'bank'])
})

it('a list marks a failed run after its retry, and no bulk retry runs it again', async () => {
  const { bank, stepsOf } = createBank()
  const pay = defineWorkflow('pay', (flow) => stepsOf(flow)('bank'))
  await using test = await openWorkflows(orchestrate(pay))
  await test.workflow('start pay a')
  assert.doesNotMatch(await test.workflow('list'), /earlier run/)
  const { run } = await test.show('pay a')
  bank.isDown = false
  await test.workflow('retry pay a')
  assert.match(await test.workflow('list --only failed'), /^No workflows/)
  assert.match(await test.workflow('list --only failed --id a'), /failed \(earlier run\)/)
  assert.match(await test.workflow('list'), /succeeded {2}.*\n.*failed \(earlier run\)/)
  for (const [step, outcome] of [
    ['', 'omitted.superseded'],
    ['bank', 'refused'],
  ]) {
    const response = await fetch(`${test.url}/api/v1/workflow/bulk/retry`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ by: 'ada', workflow: '', ids: [`pay#${run}/a`], step }),
    })
    const { items } = (await response.json()) as BulkResult
    assert.equal(items[0]!.outcome, outcome)
  }
  assert.deepEqual(bank.did, ['bank'])
})

it('a failing step can be retried before it is stuck, and a sleep is not shortened', async () => {
  const { bank, stepsOf } = createBank()
  const backoff = { minMs: 30_000, maxMs: 30_000 }
  const pay = defineWorkflow('pay', async (flow) => {
    if (flow.id === 'asleep') await flow.sleep(86_400_000)
    await stepsOf(flow)('bank', { maxAttempts: undefined, retryForMs: Infinity, backoff })
  })
  await using test = await openWorkflows(orchestrate(pay))
  for (const id of ['a', 'asleep']) await test.workflow(`start pay ${id}`)
  assert.match(await test.workflow('show pay a'), /bank is down[^]*workflow retry pay a\n/)
  assert.doesNotMatch(await test.workflow('show pay asleep'), /retry pay asleep\n/)
  bank.isDown = false
  const { items }: BulkResult = await test.ask('workflow bulk retry pay --only waiting')
  assert.equal(items.find(({ id }) => id === 'asleep')!.outcome, 'refused')
  assert.deepEqual(bank.did, ['bank'])
})

it('a bug suggests a cancellation only before the pivot', async () => {
  const pay = defineWorkflow('pay', async (flow) => {
    if (flow.id === 'after') await flow.step('wire', () => {}, { kind: 'pivot' })
    throw new TypeError('no plan')
  })
  await using test = await openWorkflows(orchestrate(pay))
  for (const id of ['before', 'after']) await test.workflow(`start pay ${id}`)
  assert.match((await test.show('pay before')).why, /or cancel it\. .* throw refuse\(reason\)$/)
  assert.match((await test.show('pay after')).why, /has passed a pivot$/)
})

it('a bug is shown with its place, and a retry runs the code again', async () => {
  let plan: { country: string } | undefined = undefined
  const tax = defineWorkflow('tax', async () => plan!.country)
  await using test = await openWorkflows(orchestrate(tax))
  await test.workflow('start tax a')
  assert.match((await test.show('tax a')).failure!.stack, /retry\.system\.test\.ts:\d+/)
  plan = { country: 'NZ' }
  await test.workflow('retry tax a')
  assert.equal((await test.show('tax a')).status, 'succeeded')
})

const decided = workflowEvent('decided', {
  schema: v.object({ cents: v.number(), note: v.optional(v.picklist(['a', 'b'])) }),
})
const hold = (step: { log(message: string, fields: object): void }) =>
  step.log('holding', { password: 'hunter2' })
function charge(): never {
  throw new Error('cannot reach postgres://ada:hunter2@db', { cause: new RangeError('no route') })
}
const definitions = {
  workflow: defineWorkflow('pay', async (flow) => {
    await flow.step('hold', hold, once)
    await flow.waitFor(decided)
    await flow.step('charge', charge, once)
  }),
  saga: defineSaga('pay')
    .step('hold', { run: (_, step) => hold(step), ...undoable })
    .waitFor('decision', decided)
    .step('charge', { run: charge, ...once, ...undoable }),
}

for (const [kind, definition] of Object.entries(definitions))
  it(`a ${kind} explains mistakes, and shows its error and log without secrets until it is erased`, async () => {
    await using test = await openWorkflows(orchestrate(definition))
    const { start } = (kind === 'saga' ? sagas : workflows)(test.app.context)
    const message = new RegExp(`^${kind} "pay" was not started`)
    for (const id of ['', 7])
      await assert.rejects(start(definition, 0, { id }), { status: 400, message })
    await assert.rejects(start(definition, 0, { key: 'a' }), /start\(\) has no option/)
    await test.ask(`${kind} start pay a`)
    const { eventTypes, awaitedEvents } = await test.ask(`${kind} show pay a`)
    assert.equal((eventTypes ?? awaitedEvents)[0].type, '{ "cents": number, "note"?: "a" | "b" }')
    const send = (value: string) => test.ask(`${kind} signal pay a decided --value ${value}`)
    const refused = assert.rejects(
      send('{"cents":"900"}'),
      /is kept.*value\.cents.*expects number$/,
    )
    await Promise.all([refused, test.advance(1000)])
    await Promise.all([send('{"cents":900}'), test.advance(1000)])
    const show = async () => (await callCommand(test.url, `${kind} show pay a`)).render()
    const shown = await show()
    assert.match(
      shown,
      /Error in charge.*at .*charge .*test\.ts:\d+.*\nLog.*holding.*cannot reach/s,
    )
    if (kind === 'workflow')
      assert.match(shown, /caused by RangeError: no route.*continues at charge#1.*retry pay a\n/s)
    assert.doesNotMatch(shown, /hunter2/)
    await test.ask(/settee (.* dismiss-reports .*)/.exec(shown)![1]!)
    assert.doesNotMatch(await show(), /dismiss-reports/)
    await test.ask(`${kind} erase pay a`)
    assert.doesNotMatch(await show(), /holding|cannot reach/)
    const { attemptLogs } = schedulerOf(test.controlPlane.context)
    assert.deepEqual(attemptLogs.linesOf(`${kind}:pay@/a`), [])
  })

it('an empty or numeric id has the status 400 in every call that can start a workflow', async () => {
  const { workflow } = definitions
  await using test = await openWorkflows(orchestrate(workflow))
  const { signalWithStart, request } = workflows(test.app.context)
  const refusal = { status: 400, message: /^(?!.*(job|enqueue)).*\bid\b/ }
  for (const id of ['', 7 as never]) {
    await assert.rejects(signalWithStart(workflow, id, decided, { cents: 1 }, {}), refusal)
    await assert.rejects(
      request(workflow, id, workflowRequest('total'), undefined, { orStart: {} }),
      refusal,
    )
  }
})

it('a client says so if it gets an application in place of its context', () => {
  const clients = [workflows, sagas, jobs, producer, transactions, locks]
  for (const create of [...clients, propagateFetch, routesOf, monitorSharding])
    assert.throws(() => create(createApp({ name: 'shop' }) as never), {
      code: 'SETTEE_BOOT_BAD_OPTION',
      message: new RegExp(`^${create.name}\\(\\) needs the context`),
    })
})
