/** Settee's application, and the whole control plane with a data folder and default settings. */
import assert from 'node:assert/strict'
import { startProcess, versionOf } from '@settee/bench'
import { createApp, defineWorkflow, orchestrate, workflowRequest, workflows } from 'settee'
import { countJournalFlushes } from '../shop/counters.ts'
import { folder, serveApplication, stack, step } from './application.ts'

const three = defineWorkflow('three', async (flow, input: number) => {
  const first = await flow.step('first', () => step(input))
  const second = await flow.step('second', () => step(first))
  return flow.step('third', () => step(second))
})

interface Loop {
  readonly stepCount: number
  readonly sleeps: boolean
}

const loop = defineWorkflow('loop', async (flow, { stepCount, sleeps }: Loop) => {
  let value = 0
  for (let i = 0; i < stepCount; i++) {
    const previous = value
    value = await flow.step('next', () => step(previous))
    if (sleeps) await flow.sleep(1)
  }
  return value
})

const add = workflowRequest<number, number>('add')
const counter = defineWorkflow('counter', async (flow, sum: number): Promise<void> => {
  flow.handle(add, (amount) => (sum += amount))
  await flow.waitUntil(() => flow.shouldContinueAsNew)
  return flow.continueAsNew(() => sum)
})

const serverModule = new URL('../transfers/server-process.ts', import.meta.url)
const server = stack.adopt(await startProcess(serverModule, [folder]), (one) => one.stop())
const url = server.ready as string
const argv = [`--url=${url}`, '--log.level=warn', '--observe.traces=false']
const app = createApp({ name: 'bench' })
  .use(orchestrate(three))
  .use(orchestrate(loop))
  .use(orchestrate(counter))
const { context: ctx } = stack.adopt(await app.start({ argv }), (one) => one.stop())
const { start, result, request } = workflows(ctx)

async function runLoops(workflowCount: number, input: Loop): Promise<void> {
  for (let i = 0; i < workflowCount; i++)
    assert.equal(await result(loop, (await start(loop, input)).id), input.stepCount)
}

serveApplication({
  version: await versionOf('settee'),
  serverPid: server.pid,
  variants: [
    { system: 'settee', run: async (input) => result(three, (await start(three, input)).id) },
  ],
  addToCounter: (id, amount) => request(counter, id, add, amount, { orStart: { input: 0 } }),
  countFlushes: () => countJournalFlushes(url),
  operations: { runLoops },
})
