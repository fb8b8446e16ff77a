/** Tests the workflow commands and operator actions through the API, with real workers. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import type { Change, TimelineEntry } from '@settee/boot'
import { schedulerOf } from '@settee/scheduler/internal/module'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import type { BulkResult, WorkflowView } from '@settee/workflow/internal/api'
import { runSettee } from '../test/process.ts'
import { openWorkflows } from '../test/support/workflow-commands.ts'
import {
  createApp,
  defineWorkflow,
  orchestrate,
  refuse,
  transactions,
  workflowEvent,
} from './index.ts'

const approved = workflowEvent<unknown>('approved')
const hour = 3_600_000

/** `broken` has the names of the steps that fail. `did` gets the calls that have succeeded. */
function createPayment() {
  const [did, broken] = [[] as string[], new Set<string>()]
  const call = (name: string) => () => {
    if (broken.has(name)) throw refuse(`${name} is broken`)
    return did.push(name)
  }
  const pay = defineWorkflow('pay', async (flow, input: unknown) => {
    await flow.step('hold', call('hold'), { compensate: call('release') })
    flow.setStatus({ stage: 'held' })
    const approval = await flow.waitFor(approved)
    await flow.step('check', call('check'))
    await flow.step('wire', call('wire'), { kind: 'pivot' })
    await flow.step('receipt', call('receipt'))
    return { input, approval }
  })
  return { did, broken, pay }
}

it('an operator starts, inspects and signals a workflow, and the change log has no values', async () => {
  const { pay } = createPayment()
  await using test = await openWorkflows(orchestrate(pay))
  const { workflow, ask } = test
  const input = '{"cents":9007199254740993,"password":"private"}'
  assert.match(await workflow(`start pay a --input ${input}`), /Started in version 1\./)
  assert.match(await workflow(`start pay a --input ${input}`), /Nothing was started/)
  assert.match(
    await workflow('show pay a'),
    /a +waiting .*waiting for the event "approved" since.*password: '\*\*\*'.*"held".*hold#1 +succeeded.*signal pay a approved/s,
  )
  const customStatus = { stage: 'held' }
  const progress = { steps: ['waitFor(approved)#1'], awaitedEvents: ['approved'], customStatus }
  assert.deepEqual(await test.status(pay, 'a'), { status: 'running', ...progress })
  const [listed] = (await test.list(pay, { awaitedEvent: approved })).items
  assert.deepEqual([listed!.id, listed!.customStatus], ['a', customStatus])
  assert.match(await workflow('list --awaits approved'), /a +waiting/)
  assert.match(await workflow('list --only waiting --awaits approved'), /a +waiting/)
  assert.match(await workflow('definitions'), /open=1, waiting=1$/)
  assert.match(await workflow('list --awaits other'), /No workflows/)
  assert.match(await workflow('signal pay a approved --value "private" --signal-id 1'), /consumed/)
  assert.match(await workflow('signal pay a approved --signal-id 1'), /Nothing was stored/)
  const result = { input: { cents: 9007199254740993n, password: 'private' }, approval: 'private' }
  assert.deepEqual(await test.status(pay, 'a'), { status: 'succeeded', result })
  await assert.rejects(workflow('signal pay a approved'), /has ended as succeeded/)
  await assert.rejects(workflow('show pay b'), /was not started/)
  await assert.rejects(test.status(pay, 'b'), { code: 'SETTEE_WORKFLOW_NOT_FOUND' })
  assert.doesNotMatch(JSON.stringify(await ask<Change[]>('changes')), /private/)
  assert.match(await workflow('definitions'), /pay@1 +bank +1 +succeeded=1$/)
  const timeline = (await ask<TimelineEntry[]>('find a')).filter((one) => one.module === 'workflow')
  assert.ok(timeline.some(({ message }) => message === 'workflow succeeded'))
  const metrics = await (await fetch(`${test.url}/metrics`)).text()
  assert.match(metrics, /^settee_workflow_ended_total\{.*outcome="succeeded".*\} 1$/m)
})

it('a failure after the pivot and a failing compensation are incidents that retry and skip resolve', async () => {
  const { pay, did, broken } = createPayment()
  await using test = await openWorkflows(orchestrate(pay))
  const { workflow, incidents, offers } = test
  broken.add('receipt').add('release')
  for (const id of ['a', 'b']) await workflow(`start pay ${id}`)
  await workflow('signal pay a approved')
  assert.match(await workflow('cancel pay b'), /was carried out/)
  await test.advance(60_000)
  assert.deepEqual((await incidents()).map((text) => text.split(' is stuck')[0]!).toSorted(), [
    'afterPivot: workflow "pay@1" with id "a"',
    'compensation: workflow "pay@1" with id "b"',
  ])
  assert.deepEqual(await offers('pay b'), ['retry hold#1!undo', 'skip hold#1!undo', 'terminate'])
  await assert.rejects(workflow('cancel pay a'), /the pivot "wire#1" has taken effect/)
  await assert.rejects(test.cancel(pay, 'a'), { code: 'SETTEE_WORKFLOW_CONFLICT' })
  broken.delete('receipt')
  assert.match(await workflow('retry pay a'), /was carried out/)
  assert.match(await workflow('skip pay b hold!undo'), /was carried out/)
  assert.match(await workflow('list'), /b +cancelled.*a +succeeded/s)
  assert.deepEqual(did, ['hold', 'hold', 'check', 'wire', 'receipt'])
  assert.deepEqual(await incidents(), [])
})

it('an ended workflow runs again from a step that is safe, and a filter does not repeat that', async () => {
  const { pay, did, broken } = createPayment()
  await using test = await openWorkflows(orchestrate(pay))
  const { workflow, ask } = test
  broken.add('check')
  for (const id of ['a', 'b', 'c']) {
    await workflow(`start pay ${id}`)
    await workflow(`signal pay ${id} approved`)
  }
  assert.deepEqual(await test.steps('pay a'), [
    'hold#1 compensated',
    'waitFor(approved)#1 succeeded',
    'check#1 failed',
  ])
  broken.clear()
  did.length = 0
  assert.deepEqual((await test.show('pay a')).retry, { from: 'hold#1', hasRefused: true })
  await assert.rejects(
    workflow('retry pay a --step check'),
    /"hold#1" began earlier and has been undone/,
  )
  await assert.rejects(workflow('retry pay a --step wire'), /has no step "wire"/)
  const { run } = await test.show('pay a')
  assert.match(await workflow('retry pay a --step hold'), /was carried out/)
  assert.deepEqual(did, ['hold', 'check', 'wire', 'receipt'])
  assert.equal((await test.show(`pay a --run ${run}`)).isLatest, false)
  const bulk = async (flags: string) =>
    (await ask<BulkResult>(`workflow bulk retry pay --step hold ${flags}`)).items.map(
      ({ id, outcome }) => `${id} ${outcome === 'followed' ? 'waiting' : outcome}`,
    )
  await assert.rejects(bulk('--dry-run'), /select the workflows/)
  assert.deepEqual(await bulk('--only compensated --dry-run'), ['c selected', 'b selected'])
  assert.equal(did.length, 4)
  assert.deepEqual(await bulk('--only compensated'), ['c waiting', 'b waiting'])
  assert.equal(did.filter((name) => name === 'wire').length, 3)
})

it('terminate reaches all descendants, runs no clean-up, and spares an independent workflow', async () => {
  const did: string[] = []
  const tree = defineWorkflow('tree', async (flow, depth: number): Promise<void> => {
    await flow.step('hold', () => {}, { compensate: () => did.push('release') })
    try {
      if (depth === 0) return await flow.sleep(hour)
      if (depth === 2) await flow.start(tree, 0, { id: 'free' })
      await Promise.all([0, 1].map((n) => flow.child(tree, depth - 1, { id: `${flow.id}.${n}` })))
    } finally {
      await flow.step('cleanUp', () => did.push('cleanUp'))
    }
  })
  await using test = await openWorkflows(orchestrate(tree))
  const { workflow, show } = test
  await workflow('start tree t --input 2')
  assert.deepEqual((await show('tree t.0.1')).parent, { workflow: 'tree', id: 't.0' })
  assert.match(await workflow('show tree t'), /waiting for the child "t.1"/)
  await assert.rejects(workflow('terminate tree t'), /no clean-up.*--without-clean-up/)
  assert.match(await workflow('terminate tree t --without-clean-up'), /6 descendants. No clean-up/)
  assert.deepEqual(
    (await test.list(tree, { status: 'running' })).items.map(({ id }) => id),
    ['free'],
  )
  assert.equal((await test.status(tree, 't.1.1')).status, 'terminated')
  assert.deepEqual(did, [])
})

// temporalio/temporal#10639 and #6193
it('a terminated parent that is retried gets the end of a child that only the archive has', async () => {
  const child = defineWorkflow('transfer', async (flow, _memo: string) => ({
    cents: 2n ** 64n,
    id: flow.id,
  }))
  const parent = defineWorkflow('order', async (flow) => {
    await flow.step('check', () => {})
    return flow.child(child, '', { id: flow.id })
  })
  await using test = await openWorkflows(orchestrate(parent))
  const { workflow } = test
  const { state, writer } = schedulerOf(test.controlPlane.context)
  const ids = ['done', 'erased', 'terminated']
  for (const id of ids) await workflow(`start order ${id}`)
  await workflow('terminate order terminated --without-clean-up')
  // The leader fails before it reaches the children.
  for (const id of ['done', 'erased']) {
    const firing = state.durables.get(`workflow:order@/${id}`)!.id
    await writer.submit('cancel', { job: 'workflow:order@1', firing, isDeadOnly: false })
  }
  await test.add(createApp({ name: 'bank' }).use(orchestrate(child)))
  await test.advance(3000)
  for (let n = 0; ids.some((id) => state.durables.has(`workflow:transfer@/${id}`)); n++) {
    await test.start(child, 'x'.repeat(1_000_000), { id: `${n}` })
    await test.result(child, `${n}`)
  }
  await workflow('erase transfer erased')
  const result = { cents: 2n ** 64n, id: 'done' }
  assert.equal((await test.show('transfer done')).isArchived, true)
  assert.deepEqual(await test.status(child, 'done'), { status: 'succeeded', result })
  assert.equal((await test.status(child, 'terminated')).status, 'terminated')
  await assert.rejects(
    workflow('retry order erased --step check --accept-risk'),
    /has ended is not known/,
  )
  for (const id of ['done', 'terminated'])
    await workflow(`retry order ${id} --step check --accept-risk`)
  assert.deepEqual(await test.status(parent, 'done'), { status: 'succeeded', result })
  // A child that has failed is repeated, which its fixed id prevents.
  await assert.rejects(test.result(parent, 'terminated'), /"transfer".*exists already/)
})

it('the archive has earlier generations and large histories, whose steps and values come in parts', async () => {
  const large = '"元'.repeat(600_000)
  const count = defineWorkflow('count', async (flow, round: number): Promise<number> => {
    if (round < 2) return flow.continueAsNew(round + 1)
    await Promise.all([1, 2, 3, 4].map((n) => flow.step('add', () => (n === 1 ? large : n))))
    return round
  })
  await using test = await openWorkflows(orchestrate(count))
  const { workflow, show, ask } = test
  await workflow('start count a --input 0')
  assert.equal(await test.result(count, 'a'), 2)
  const first = await show('count a --generation 1')
  assert.deepEqual([first.status, first.input!.text, first.isArchived], ['continued', '1', true])
  assert.equal((await test.list(count)).items.length, 1)
  assert.equal((await ask<{ items: WorkflowView[] }>('workflow list --id a')).items.length, 3)
  const last = await show('count a --limit 3')
  assert.deepEqual([last.from, last.steps.map(({ value }) => value!.text)], [2, ['2', '3', '4']])
  const [step] = (await show('count a --from 1 --limit 1')).steps
  assert.equal(step!.value!.text, undefined)
  assert.equal(JSON.parse(await workflow(`value count a ${step!.value!.source}`)), large)
  assert.match(await workflow('retry count a --step add#4 --accept-risk'), /was carried out/)
})

it('unread events, bugs, changed code and a version without workers are incidents', async () => {
  const sloppy = defineWorkflow('sloppy', async (flow, input: { fail: boolean }) => {
    await flow.sleep(hour)
    if (input.fail) throw new TypeError('oops')
  })
  await using test = await openWorkflows(orchestrate(sloppy))
  const { workflow, incidents } = test
  for (const fail of [true, false]) await workflow(`start sloppy ${fail} --input {"fail":${fail}}`)
  await workflow('signal sloppy false approved')
  for (const id of [true, false]) await workflow(`skip sloppy ${id} sleep()`)
  const found = (await incidents()).toSorted()
  assert.match(found.join('\n'), /^bug: .*"true".*oops.*\nunhandledEvent: .*"false".*approved.*$/)
  assert.deepEqual(await test.offers('sloppy false'), ['dismiss'])
  await Promise.all([test.app.stop(), test.advance(2000)])
  assert.match(await workflow('dismiss sloppy false'), /false +succeeded/)
  await workflow('erase sloppy false')
  await assert.rejects(workflow('retry sloppy false --step any'), /has erased its history/)
  assert.equal((await test.show('sloppy false')).status, 'succeeded')
  await test.advance(75_000)
  assert.match((await incidents()).at(-1)!, /^unserved: .*"sloppy@1" \(1 open\)/)
  const changed = defineWorkflow('sloppy', async (flow) => flow.step('new', () => assert.fail()))
  await test.add(createApp({ name: 'bank' }).use(orchestrate(changed)))
  await test.advance(2000)
  assert.match((await incidents()).join('\n'), /^mismatch: .*"true".*"sleep\(\)#1".*"new#1".*$/)
})

it('a cancellation that commits without a worker takes effect, or is an incident if it is refused', async () => {
  const wire = defineWorkflow('wire', async (flow, hasPivot: boolean) => {
    await flow.sleep(5000)
    if (hasPivot) await flow.step('wire', () => assert.fail(), { kind: 'pivot' })
  })
  await using test = await openWorkflows()
  const tx = transactions(test.app.context)
  const worker = createApp({ name: 'worker' }).use(orchestrate(wire))
  const running = await test.add(worker)
  for (const hasPivot of [true, false]) await test.start(wire, hasPivot, { id: `${hasPivot}` })
  await test.advance(500)
  await Promise.all([running.stop(), test.advance(6000)])
  const commits = ['true', 'false'].map((id) => tx.run({ name: id }, () => test.cancel(wire, id)))
  await test.advance(3000)
  await test.add(worker)
  await Promise.all([...commits, test.advance(15_000)])
  assert.equal((await test.status(wire, 'true')).status, 'cancelled')
  assert.equal((await test.status(wire, 'false')).status, 'succeeded')
  assert.match((await test.incidents()).join('\n'), /^undelivered: .*"wire": false \(ended, \w+\);/)
})

it('check replays open histories against a file, runs no step, and reports what it cannot check', async () => {
  const define = (version: number) =>
    defineWorkflow(
      'ship',
      async (flow, isLarge: boolean) => {
        if (isLarge) for (const _ of [1, 2]) await flow.step('load', () => 'x'.repeat(2 ** 21))
        await flow.step(isLarge ? 'truck' : 'bike', () => {})
        await flow.waitFor(approved)
      },
      { version },
    )
  const [first, second] = [define(1), define(2)]
  await using test = await openWorkflows(orchestrate(first), orchestrate(second))
  for (const isLarge of [true, false]) await test.start(first, isLarge, { id: `${isLarge}` })
  await test.start(second, false, { id: 'other' })
  await test.advance(500)
  const cwd = createTemporaryFolder(untilExit)
  const source = (truck: string, versions: number[]) => `
    import { defineWorkflow, fromContext, workflowEvent } from '${import.meta.resolve('./index.ts')}'
    setInterval(() => {}, 1000)
    const never = () => process.exit(9)
    export const all = [${versions.join()}].map((version) => defineWorkflow('ship', async (flow, isLarge) => {
      if (isLarge) for (const _ of [1, 2]) await flow.step('load', never)
      await flow.step(isLarge ? '${truck}' : 'bike', never)
      await flow.waitFor(workflowEvent('approved'))
    }, { version, using: fromContext(never) }))`
  async function check(text: string, ...flags: string[]) {
    writeFileSync(join(cwd, 'ship.mjs'), text)
    return runSettee(['workflow', 'check', 'ship.mjs', `--url=${test.url}`, ...flags], { cwd })
  }
  const changed = await check(source('train', [1, 2]))
  assert.match(
    changed.stdout,
    /^ship@1 "true" at truck#1: .*train#1.*\nChecked 3 open workflows .*: 1 misfit\.\n$/,
  )
  assert.equal(changed.code, 1)
  const partial = await check(source('truck', [1]), '--json')
  assert.deepEqual(JSON.parse(partial.stdout), {
    workflows: [{ workflow: 'ship', version: '1', checkedCount: 2 }],
    misfits: [],
    unchecked: ['ship@2 has 1 open workflow, but the files do not export that version'],
  })
  assert.equal(partial.code, 2)
})

it('a workflow cannot start with the id "..", and one that waits for a worker is not "waiting"', async () => {
  const { pay } = createPayment()
  const parent = defineWorkflow('parent', (flow) => flow.child(pay, undefined, { id: '..' }))
  await using test = await openWorkflows(orchestrate(pay), orchestrate(parent))
  const { workflow, ask } = test
  const refusal = /cannot be part of a URL/
  await assert.rejects(test.start(pay, undefined, { id: '..' }), refusal)
  await assert.rejects(workflow('start pay ..'), refusal)
  await workflow('start parent a')
  assert.match(await workflow('show parent a'), refusal)
  await ask('job pause workflow:pay@1')
  await workflow('start pay b')
  assert.match(await workflow('definitions'), /pay@1 .* open=1$/m)
  assert.match(await workflow('list --only waiting --workflow pay'), /No workflows/)
})
