/** A control plane with a manual clock, on which tests deploy workflows and act as operators. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, type TestContext } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { writeValue } from '@settee/bolt/internal'
import type { AppContext, Module } from '@settee/boot'
import { decodeProblem } from '@settee/durable/internal/core'
import { HandledRun, workerOf } from '@settee/scheduler/internal/durable'
import { historyLinkOf } from '@settee/scheduler/internal/histories'
import { schedulerOf } from '@settee/scheduler/internal/module'
import { until } from '@settee/test-support/until'
import { createRunner, type RunnerOptions } from '@settee/workflow/internal/runner'
import { createApp, fromContext, orchestrate, schedule, workflows } from '../../src/index.ts'
import { defineWorkflow, workflowEvent, type Workflow } from '../../src/index.ts'
import { testApp, type TestedApp } from '../../src/testing.ts'

export const day = 86_400_000
/** The id of each workflow that a test starts with {@link WorkflowFixture.start}. */
export const id = 'w'

type Problem = Record<'key' | 'kind' | 'message', string> & { hasEnded?: true }
type StoredEntry = { is: string; key?: string; status?: string; refusal?: string }

const jobOf = ({ name, version }: Workflow): string => `workflow:${name}@${version}`

export class WorkflowFixture {
  test!: TestedApp

  /** Shares one control plane among the tests of the current file or suite. Names of workflows must differ. */
  static share(): WorkflowFixture {
    const fixture = new WorkflowFixture()
    before(async () => void (fixture.test = await testApp(createApp({ name: 'client' }))))
    after(() => fixture.test.stop())
    return fixture
  }

  get client(): ReturnType<typeof workflows> {
    return workflows(this.test.app.context)
  }

  get scheduler(): ReturnType<typeof schedulerOf> {
    return schedulerOf(this.test.controlPlane.context)
  }

  /** Starts an application. It stops after the test, or when the returned function is called. */
  async deploy(
    t: Pick<TestContext, 'after'>,
    parts: readonly (Workflow | Module)[],
    argv: readonly string[] = [],
  ): Promise<() => Promise<void>> {
    const app = createApp({ name: 'worker' }).use(
      parts.map((part) => ('toModule' in part ? orchestrate(part) : part)),
    )
    const running = await this.test.add(app, ['--log.level=error', ...argv])
    let stopped: Promise<void> | undefined
    const stop = (): Promise<void> => (stopped ??= this.advanceDuring(running.stop()))
    t.after(stop)
    return stop
  }

  /** Deploys the workflow and its children, and starts it. */
  async start<Input>(
    t: TestContext,
    workflow: Workflow<Input>,
    { input, others = [] }: { input?: Input; others?: readonly Workflow[] } = {},
  ): Promise<() => Promise<void>> {
    const stop = await this.deploy(t, [workflow, ...others])
    await this.client.start(workflow as Workflow<unknown>, input, { id })
    return stop
  }

  /** Advances the clock, after a few turns of the event loop each time, until `check` holds. */
  advanceUntil<Value>(check: () => Value): Promise<NonNullable<Awaited<Value>>> {
    let count = 0
    const onPoll = () => (++count % 40 === 0 ? this.test.advance(250) : undefined)
    return until(check, { intervalMs: 0, onPoll, timeoutMs: 30_000 })
  }

  async advanceDuring<Value>(work: Promise<Value>): Promise<Value> {
    let hasSettled = false
    void Promise.allSettled([work]).then(() => (hasSettled = true))
    await this.advanceUntil(() => hasSettled)
    return work
  }

  /** The result, while the clock advances for retries. */
  result<Result>(workflow: Workflow<never, Result>, key = id): Promise<Result> {
    return this.advanceDuring(this.client.result(workflow, key))
  }

  /** The final status, and the reason if there is one. */
  async ending(workflow: Workflow, key = id): Promise<string> {
    await this.result(workflow, key).catch(() => {})
    const status = await this.client.status(workflow, key, { waitMs: 1000 })
    return 'reason' in status ? `${status.status}: ${status.reason}` : status.status
  }

  firingOf(workflow: Workflow, key = id) {
    return this.scheduler.durables.find(jobOf(workflow), key)
  }

  async historyOf(workflow: Workflow, key = id) {
    return this.scheduler.durables.readHistory(await this.firingOf(workflow, key))
  }

  async entriesOf(workflow: Workflow, key = id): Promise<StoredEntry[]> {
    const { entries } = await this.historyOf(workflow, key)
    return entries.map((text) => JSON.parse(text.split('\n', 1)[0]!) as StoredEntry)
  }

  /** Waits until the workflow has begun the operation `key` and occupies no worker. */
  async suspendedAt(workflow: Workflow, key: string): Promise<void> {
    await until(
      async () => {
        const { phase, history } = await this.firingOf(workflow)
        const { summary = '' } = history as { summary?: string }
        return phase === 'deferred' && summary.includes(`"${key}"`)
      },
      { intervalMs: 0, what: `the workflow waits at ${key}` },
    )
  }

  async problemOf(workflow: Workflow): Promise<Problem> {
    const read = async () => (await this.firingOf(workflow)).history!.problemJson
    return decodeProblem(await this.advanceUntil(read)) as Problem
  }

  /** Sends an operator's action, and returns the reason if the workflow refuses it. */
  async act(workflow: Workflow, action: object): Promise<string | undefined> {
    const { durables } = this.scheduler
    const firing = await this.firingOf(workflow)
    const index = (await durables.readHistory(firing)).signals.length
    const signal = { signalId: randomUUID(), text: writeValue({ ...action, by: 'ada' })! }
    if (firing.phase === 'succeeded') await durables.reopen(firing, signal)
    else await durables.signal({ job: jobOf(workflow), id, ...signal }, true)
    const findEntry = async () =>
      (await this.entriesOf(workflow)).find((one) => 'signal' in one && one.signal === index)
    return (await until(findEntry, { intervalMs: 0 })).refusal
  }
}

/** Like `orchestrate`, with options of the runner that applications cannot set. */
export function orchestrateWith(
  definition: Workflow,
  override: (options: RunnerOptions) => Partial<RunnerOptions>,
): Module {
  const workflow = definition as RunnerOptions['workflow']
  const create = (ctx: AppContext) => {
    const { clock, random, tracer } = ctx
    const isDraining = () => workerOf(ctx).isDraining
    const link = historyLinkOf(ctx)
    const options = { workflow, uses: undefined, link, clock, random, tracer, isDraining }
    const run = createRunner({ ...options, ...override(options) })
    return (handled: Parameters<typeof HandledRun.attemptOf>[0]) =>
      run(HandledRun.attemptOf(handled))
  }
  return schedule<unknown>(jobOf(workflow), { workerConcurrency: 64 }, fromContext(create))
}

/** Sends a value through each place of a workflow that stores one. */
export async function passEverywhere(
  t: TestContext,
  fixture: WorkflowFixture,
  name: string,
  value: unknown,
): Promise<void> {
  const data = workflowEvent<unknown>('data')
  const child = defineWorkflow(`child-${name}`, async (_, input: unknown) => input)
  const workflow = defineWorkflow(name, async (flow, input: unknown) => {
    const result = await flow.step('echo', () => input)
    assert.ok(isDeepStrictEqual(await flow.waitFor(data), result))
    return flow.child(child, result)
  })
  await fixture.deploy(t, [orchestrateWith(workflow, () => ({})), child])
  await fixture.client.start(workflow, value, { id })
  await fixture.client.signal(workflow, id, data, value)
  assert.ok(isDeepStrictEqual(await fixture.client.result(workflow, id), value))
}

/** A step that ends when the test says so. */
export function createLatch<Value = void>() {
  const entered = Promise.withResolvers<void>()
  const released = Promise.withResolvers<Value>()
  const run = (): Promise<Value> => {
    entered.resolve()
    return released.promise
  }
  return { run, entered: entered.promise, release: released.resolve, fail: released.reject }
}

export function fail(error: unknown): () => never {
  return () => {
    throw error
  }
}
