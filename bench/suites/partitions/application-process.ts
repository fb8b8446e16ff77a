/**
 * Starts and runs workflows and sagas of three empty steps, and empty jobs. An operation ends when
 * its result has arrived, or when the job's handler runs. The argument is the URLs of the nodes.
 */
import assert from 'node:assert/strict'
import { inLanes, reportReady } from '@settee/bench'
import { createApp, defineSaga, defineWorkflow, job, jobs } from 'settee'
import { orchestrate, sagas, schedule, workflows, type Workflow } from 'settee'
import type { Operation, Throughput } from './cluster.ts'
import { profiling } from './profiling.ts'

const inFlight = 64
const manyInFlight = 1024

const step = (value: number): Promise<number> => Promise.resolve(value + 1)
const defineThreeSteps = (name: string): Workflow<number, number> =>
  defineWorkflow(name, async (flow, input: number) => {
    const first = await flow.step('first', () => step(input))
    const second = await flow.step('second', () => step(first))
    return flow.step('third', () => step(second))
  })
const [workflow, manyWorkflows] = [defineThreeSteps('three'), defineThreeSteps('many')]
const saga = defineSaga<number>('three')
  .step('first', { run: () => step(0), compensate: () => {} })
  .step('second', { run: () => step(1), compensate: () => {} })
  .step('third', { run: () => step(2), compensate: () => {} })
const empty = job<number>('empty')
const waitingJobs = new Map<number, () => void>()

const { context } = await createApp({ name: 'bench' })
  .use(orchestrate(workflow))
  .use(orchestrate(manyWorkflows, { workerConcurrency: manyInFlight }))
  .use(orchestrate(saga))
  .use(schedule(empty, { workerConcurrency: inFlight }, (run) => waitingJobs.get(run.payload)?.()))
  .start({
    argv: [
      `--url=${process.argv[2]}`,
      '--log.level=error',
      `--job.concurrency=${manyInFlight}`,
      '--observe.traces=false',
    ],
  })
const clients = { workflows: workflows(context), sagas: sagas(context), jobs: jobs(context) }

async function runWorkflow(definition: Workflow<number, number>, input: number): Promise<void> {
  const { id } = await clients.workflows.start(definition, input, { id: `order-${input}` })
  assert.equal(await clients.workflows.result(definition, id), input + 3)
}

const operations: Record<Operation, (input: number) => Promise<void>> = {
  workflow: (input) => runWorkflow(workflow, input),
  'workflow, 1,024 in flight': (input) => runWorkflow(manyWorkflows, input),
  async saga(input) {
    const { id } = await clients.sagas.start(saga, input, { id: `order-${input}` })
    assert.equal((await clients.sagas.result(saga, id)).third, 3)
  },
  async job(input) {
    const running = new Promise<void>((resolve) => waitingJobs.set(input, resolve))
    await Promise.all([clients.jobs.enqueue(empty, input, { id: `order-${input}` }), running])
    waitingJobs.delete(input)
  },
}

let total = 0

async function run(operation: Operation, durationMs: number): Promise<Throughput> {
  const [startMs, totalBefore] = [performance.now(), total]
  const hasTime = (): boolean => performance.now() < startMs + durationMs
  const laneCount = operation === 'workflow, 1,024 in flight' ? manyInFlight : inFlight
  await inLanes(laneCount, hasTime, () => operations[operation](total++))
  const count = total - totalBefore
  return { count, opsPerSecond: (count * 1000) / (performance.now() - startMs) }
}

reportReady(true, { run, ...profiling })
