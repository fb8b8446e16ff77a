/** Long steps: their progress, their silence, and what a crash or a deployment does to them. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { SetteeError } from '@settee/kit'
import { callCommand } from '../test/support/call-command.ts'
import { openWorkflows } from '../test/support/workflow-commands.ts'
import { day, id } from '../test/support/workflow-fixture.ts'
import { orchestrateWith, WorkflowFixture } from '../test/support/workflow-fixture.ts'
import { defineWorkflow, orchestrate, retryAfter } from './index.ts'
import type { Workflow, WorkflowStep } from './index.ts'

const hang = (): Promise<never> => new Promise(() => {})
const quickStop = ['--job.drain-limit=1ms']

describe('the progress of a step', () => {
  const fixture = WorkflowFixture.share()

  const shows = (workflow: Workflow, progress: object) =>
    fixture.advanceUntil(async () => {
      const status = await fixture.client.status(workflow, id)
      return 'progress' in status && isDeepStrictEqual(status.progress, progress)
    })

  /** Starts the workflow on a worker whose saves the test can repeat. */
  async function startObserved(t: TestContext, workflow: Workflow<void>) {
    const observed = { repeats: [] }
    const module = orchestrateWith(workflow, ({ link }) => ({
      link: {
        read: link.read.bind(link),
        listen: link.listen.bind(link),
        append(...args) {
          observed.repeats.push(() => link.append(...args))
          return link.append(...args)
        },
        readSummary: link.readSummary.bind(link),
      },
    }))
    await fixture.deploy(t, [module], quickStop)
    await fixture.client.start(workflow, undefined, { id })
    return observed
  }

  /** Takes the run from its worker, which can store nothing more. */
  async function crash(workflow: Workflow): Promise<void> {
    const [run] = (await fixture.firingOf(workflow)).runs
    fixture.scheduler.dispatcher.end(run!, { ending: 'lost', pauseMs: 0, text: '', traceId: '' })
  }

  it('survives a crash, for 100 parallel steps with large values', async (t) => {
    const values = Array.from({ length: 100 }, (_, i) => `${i}${'"'.repeat(500)}`)
    const copy = (value: string) => (step: WorkflowStep<undefined, string>) =>
      step.attempt > 1 ? step.progress : (step.report(value), hang())
    const workflow = defineWorkflow('crashed', (flow) =>
      Promise.all(values.map((value) => flow.step('copy', copy(value)))),
    )
    await startObserved(t, workflow)
    await shows(
      workflow,
      Object.fromEntries(values.slice(0, 10).map((one, i) => [`copy#${i + 1}`, one])),
    )
    await crash(workflow)
    assert.deepEqual(await fixture.result(workflow), values)
  })

  it('is coalesced, and does not grow the history', async (t) => {
    let report!: (page: number) => void
    const workflow = defineWorkflow('frequent', (flow) =>
      flow.step('copy', (step) => ((report = step.report)(0), hang())),
    )
    const { repeats } = await startObserved(t, workflow)
    await shows(workflow, { 'copy#1': 0 })
    const [entries, saveCount] = [await fixture.entriesOf(workflow), repeats.length]
    for (let page = 1; page <= 1000; page++)
      await new Promise(setImmediate).then(() => report(page))
    await shows(workflow, { 'copy#1': 1000 })
    assert.deepEqual(await fixture.entriesOf(workflow), entries)
    assert.ok(repeats.length <= saveCount + 2)
  })

  it('does not go back when earlier saves arrive again', async (t) => {
    let report!: (page: number) => void
    const workflow = defineWorkflow('repeated', (flow) =>
      flow.step('copy', (step) => step.progress ?? ((report = step.report)(1), hang())),
    )
    const { repeats } = await startObserved(t, workflow)
    for (const page of [1, 2]) {
      await shows(workflow, { 'copy#1': page })
      report(page + 1)
    }
    await shows(workflow, { 'copy#1': 3 })
    for (const repeat of repeats.toReversed()) await repeat()
    await crash(workflow)
    assert.equal(await fixture.result(workflow), 3)
  })

  it('survives graceful stops, which look like no cancellation and use no attempt', async (t) => {
    const seen: unknown[] = []
    const reasons = new Set<string>()
    async function copy({ progress = 0, report, signal }: WorkflowStep): Promise<string> {
      if (seen.push(progress) === 4) throw new Error('the first failure')
      if (seen.length === 5) return 'whole'
      report(progress + 1)
      signal.addEventListener('abort', () => report(progress + 2))
      await once(signal, 'abort')
      const { code, details } = signal.reason as SetteeError
      reasons.add(`${code} ${String(details['why'])}`)
      return 'half'
    }
    const workflow = defineWorkflow('deployed', (flow) => flow.step('copy', copy))
    await fixture.client.start(workflow, undefined, { id })
    for (const count of [1, 2, 3]) {
      const stop = await fixture.deploy(t, [workflow], quickStop)
      await fixture.advanceUntil(() => seen.length === count)
      assert.equal((await fixture.firingOf(workflow)).runs[0]!.attempt, 1)
      await stop()
    }
    await fixture.deploy(t, [workflow])
    assert.equal(await fixture.result(workflow), 'whole')
    assert.deepEqual([seen, [...reasons]], [[0, 2, 4, 6, 6], ['SETTEE_JOB_STOPPED closed']])
  })

  it('survives a long pause, and does not reach the next generation', async (t) => {
    const seen: unknown[] = []
    const workflow = defineWorkflow('paused', async (flow, isLast?: boolean): Promise<void> => {
      await flow.step('copy', (step) => {
        step.report(7)
        if (seen.push(step.progress) === 1) throw retryAfter(day)
      })
      if (!isLast) return flow.continueAsNew(true)
    })
    await fixture.start(t, workflow)
    await fixture.suspendedAt(workflow, 'copy#1')
    await fixture.test.jump(day / 2)
    await shows(workflow, { 'copy#1': 7 })
    await fixture.test.jump(day / 2)
    await fixture.result(workflow)
    assert.deepEqual(seen, [undefined, 7, undefined])
  })

  it('starts the silence limit at the first report, and ignores the replaced attempt', async (t) => {
    const steps: WorkflowStep[] = []
    const workflow = defineWorkflow('silent', (flow) =>
      flow.step('copy', (step) => (steps.push(step) === 3 ? step.progress : hang()), {
        silenceMs: 2000,
      }),
    )
    await startObserved(t, workflow)
    const first = await fixture.advanceUntil(() => steps[0])
    await fixture.test.advance(3000)
    for (const value of [5, undefined, undefined]) {
      first.report(value)
      await fixture.test.advance(1500)
    }
    assert.equal(first.signal.aborted, false)
    const second = await fixture.advanceUntil(() => steps[1])
    assert.match(String(first.signal.reason), /has not reported within its silenceMs/)
    first.report(99)
    second.report()
    assert.equal(await fixture.result(workflow), 5)
  })

  for (const how of ['crash', 'stop'])
    it(`compensates and fails after a ${how} with ifInterrupted`, async (t) => {
      const did: string[] = []
      const options = { ifInterrupted: 'fail', compensate: () => did.push('undo') } as const
      const workflow = defineWorkflow(`once-${how}`, (flow) =>
        flow
          .step('wire', (step) => (did.push('wire'), step.report(1), hang()), options)
          .catch((error: SetteeError) => error.code),
      )
      const stop = await fixture.deploy(t, [workflow], quickStop)
      await fixture.client.start(workflow, undefined, { id })
      await shows(workflow, { 'wire#1': 1 })
      await (how === 'crash' ? crash(workflow) : stop())
      await fixture.deploy(t, [workflow])
      assert.equal(await fixture.result(workflow), 'SETTEE_WORKFLOW_INTERRUPTED')
      assert.deepEqual(did, ['wire', 'undo'])
    })

  for (const [name, options, refusal, consent] of [
    ['pivot', { kind: 'pivot' }, /find out first/, '--step wire'],
    ['step', {}, /was interrupted and may have taken effect/, '--accept-risk'],
  ] as const)
    it(`lets no plain retry repeat an interrupted ${name} with ifInterrupted`, async (t) => {
      let wireCount = 0
      const wire = () => (++wireCount === 1 ? hang() : undefined)
      const workflow = defineWorkflow(`wired-${name}`, (flow) =>
        flow.step('wire', wire, { ...options, ifInterrupted: 'fail' }),
      )
      const { address } = fixture.test.controlPlane.listeners.find((one) => one.name === 'http')!
      const retry = (flags = '') =>
        fixture.advanceDuring(
          callCommand(address, `workflow retry wired-${name} ${id} ${flags}`.trim()),
        )
      await startObserved(t, workflow)
      await fixture.advanceUntil(() => wireCount === 1)
      await crash(workflow)
      await (name === 'pivot' ? fixture.problemOf(workflow) : fixture.ending(workflow))
      await assert.rejects(retry(), refusal)
      assert.equal(wireCount, 1)
      await retry(consent)
      await fixture.advanceUntil(() => wireCount === 2)
    })

  for (const [whenExhausted, expected] of [
    ['wait', 3],
    ['fail', undefined],
  ] as const)
    it(`is ${expected} when an operator retries after whenExhausted: ${whenExhausted}`, async (t) => {
      const seen: unknown[] = []
      function copy(step: WorkflowStep): void {
        step.report(3)
        if (seen.push(step.progress) === 1) throw new Error('down')
      }
      const workflow = defineWorkflow(`retried-${whenExhausted}`, (flow) =>
        flow.step('copy', copy, { maxAttempts: 1, whenExhausted }),
      )
      await fixture.start(t, workflow)
      await (whenExhausted === 'wait' ? fixture.problemOf(workflow) : fixture.ending(workflow))
      await fixture.act(workflow, { order: 'retry', key: 'copy#1' })
      await fixture.advanceUntil(() => seen.length === 2)
      assert.equal(seen[1], expected)
    })

  it('is shown without secrets, and stops its step if it is too large', async (t) => {
    const workflow = defineWorkflow('large', (flow) =>
      flow.step('copy', (step: WorkflowStep<undefined, object>) => {
        step.report({ page: 4, password: 'hunter2' })
        step.report(['x'.repeat(1024)])
      }),
    )
    const test = await openWorkflows(orchestrate(workflow))
    t.after(() => test.stop())
    await test.start(workflow, undefined, { id })
    await test.advance(1000)
    const text = await test.workflow(`show large ${id}`)
    assert.match(text, /progress: \{"page":4/)
    assert.match(text, /limit\s+of\s+1\s+KiB/)
    assert.doesNotMatch(text, /hunter2/)
  })
})
