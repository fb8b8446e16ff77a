/** Tests that bulk actions reach only what they have shown, and that a wrong event has a way out. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { it } from 'node:test'
import { promisify } from 'node:util'
import type { Incident } from '@settee/boot'
import { commandFile } from '@settee/test-support/process'
import type { WorkflowView } from '@settee/workflow/internal/api'
import { openWorkflows } from '../test/support/workflow-commands.ts'
import { createApp, defineWorkflow, orchestrate, workflowEvent, type Flow } from './index.ts'

type Test = Awaited<ReturnType<typeof openWorkflows>>

const approved = workflowEvent<{ by: string }>('approved')

function runCommand({ url }: Test, line: string) {
  const argv = [...process.execArgv, commandFile, ...line.split(' '), `--url=${url}`, '--by=ada']
  return promisify(execFile)(process.execPath, argv)
}

/** Returns the ids that the page of an incident lists. */
async function listIds(test: Test, { page }: Incident): Promise<string[]> {
  const { pathname, searchParams } = new URL(page, test.url)
  const flags = Array.from(searchParams, ([name, value]) => `--${name} ${value}`).join(' ')
  const line = `workflow list --workflow ${decodeURIComponent(pathname.split('/')[2]!)} ${flags}`
  return (await test.ask<{ items: WorkflowView[] }>(line)).items.map(({ id }) => id).toSorted()
}

it('the command shows its selection, and omits a workflow whose report was dismissed', async () => {
  const bank = { isDown: true, paid: [] as string[] }
  const pay = defineWorkflow('pay', async (flow) => {
    const charge = () =>
      bank.isDown ? assert.fail(`no answer for ${flow.id}`) : bank.paid.push(flow.id)
    await flow.step('charge', charge, { maxAttempts: 1, keep: true })
  })
  await using test = await openWorkflows(orchestrate(pay))
  for (const id of 'abcd') await test.workflow(`start pay ${id}`)
  const dismissal = await runCommand(test, 'workflow dismiss-reports pay --id a')
  assert.match(dismissal.stderr, /^About to dismiss 1 report: a$/m)
  assert.match((await test.incidents()).join(), /id "b" \(\+2\) has failed: .*no answer for b/)
  assert.match(await test.workflow('list --only failed'), /a +failed \(dismissed\)/)
  bank.isDown = false
  const { stdout, stderr } = await runCommand(test, 'workflow bulk retry pay --only failed')
  assert.match(stderr, /^About to retry 3 workflows: d c b$/m)
  assert.match(stdout, /Requested retry for 3 workflows.\nOmitted 1: dismissed/)
  await test.advance(500)
  await runCommand(test, 'workflow bulk retry pay --ids a --step charge')
  await assert.rejects(test.workflow('retry pay a'), /--include-dismissed/)
  assert.deepEqual(bank.paid.toSorted(), ['b', 'c', 'd'])
  await test.workflow('retry pay a --include-dismissed')
  assert.equal(bank.paid.at(-1), 'a')
})

it('each incident leads to exactly its workflows', async () => {
  const pay = defineWorkflow('pay', async (flow) => {
    const [cause] = flow.id
    if (cause === 't') throw new TypeError('a bug')
    if (cause === 'r') throw new RangeError('another bug')
    await flow.step(cause!, () => assert.fail('down'), { maxAttempts: 1, keep: true })
  })
  await using test = await openWorkflows(orchestrate(pay))
  const groups = ['a', 'b', 'r', 't'].map((cause) => [`${cause}1`, `${cause}2`])
  for (const id of [...groups.flat(), 'a3']) await test.workflow(`start pay ${id}`)
  await test.workflow('dismiss pay a3')
  const incidents = (await test.ask<Incident[]>('incidents')).filter(
    ({ module }) => module === 'workflow',
  )
  const lists = await Promise.all(incidents.map((incident) => listIds(test, incident)))
  assert.deepEqual(lists.map(String).toSorted(), groups.map(String))
  assert.deepEqual((await test.show('pay t1')).failure?.errors, ['a bug'])
})

it('a misspelt event is refused, and an event without effect can be taken back', async () => {
  const did: string[] = []
  const pay = defineWorkflow('pay', async (flow) => {
    await flow.step('hold', () => did.push('hold'), { keep: true })
    const { by } = await flow.waitFor(approved)
    await flow.step('wire', () => did.push(`wire ${by}`), { keep: true })
    if (by === undefined) throw new TypeError('a late bug')
  })
  await using test = await openWorkflows(orchestrate(pay))
  const { workflow } = test
  await workflow('start pay a')
  await assert.rejects(workflow('signal pay a aproved'), /waits for event "approved".*--early/)
  assert.match(await workflow('signal pay a aproved --early'), /workflow withdraw pay a aproved/)
  await workflow('withdraw pay a aproved')
  await workflow('signal pay a approved')
  assert.deepEqual(await test.offers('pay a'), ['withdraw approved', 'cancel', 'terminate'])
  await workflow('withdraw pay a approved')
  await workflow('signal pay a approved --value {"by":"ada"}')
  assert.equal((await test.show('pay a')).status, 'succeeded')
  assert.deepEqual([did, await test.incidents()], [['hold', 'wire ada'], []])

  await workflow('start pay late')
  await workflow('signal pay late approved --value {}')
  await assert.rejects(workflow('withdraw pay late approved'), /before a further step began/)
})

const waits: Record<string, (flow: Flow) => Promise<{ by: string } | undefined>> = {
  'a race with a sleep': (flow) =>
    Promise.race([flow.waitFor(approved), flow.sleep(60_000).then(() => undefined)]),
  'a scope': (flow) => flow.within({ timeoutMs: 60_000 }, () => flow.waitFor(approved)),
  async 'a loop'(flow) {
    await flow.waitFor(approved)
    return flow.waitFor(approved)
  },
}
for (const [title, wait] of Object.entries(waits))
  it(`an event is taken back from ${title}, also by a worker that replays the history`, async () => {
    const did: string[] = []
    const pay = defineWorkflow('pay', async (flow) => {
      await flow.step('hold', () => did.push('hold'), { keep: true })
      const { by } = (await wait(flow))!
      await flow.sleep(1000)
      return by
    })
    await using test = await openWorkflows(orchestrate(pay))
    await test.workflow('start pay a')
    if (title === 'a loop') await test.workflow('signal pay a approved --value {"by":"bob"}')
    await test.workflow('signal pay a approved')
    await test.workflow('withdraw pay a approved')
    assert.deepEqual((await test.show('pay a')).awaitedEvents, ['approved'])
    await test.app.stop()
    await test.add(createApp({ name: 'bank' }).use(orchestrate(pay)))
    await test.workflow('signal pay a approved --value {"by":"ada"}')
    await test.advance(3000)
    assert.deepEqual([(await test.show('pay a')).result?.text, did], ['"ada"', ['hold']])
  })
