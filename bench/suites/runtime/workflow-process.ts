/** An application with Dapr's JavaScript SDK, which is both the client and the worker of a workflow. */
import assert from 'node:assert/strict'
import { fromAsync, measure, reportReady } from '@settee/bench'
import { cpuUsOf } from '@settee/bench/usage'
import { loadWorkflowSdk } from '@settee/interop/runtime-workflow-sdk'
import type { Load } from '../workflow/application.ts'

const [folder, grpcPort, ...pids] = process.argv.slice(2)
process.env['DAPR_GRPC_PORT'] = grpcPort
// The SDK logs several lines for each turn.
console.info = console.log = () => {}
const { WorkflowRuntime, DaprWorkflowClient } = loadWorkflowSdk(folder!)
const runtime = new WorkflowRuntime()
runtime.registerActivityWithName('next', (_context, number) => number + 1)
runtime.registerWorkflowWithName('three', async function* (context, input) {
  const first = yield context.callActivity('next', input)
  const second = yield context.callActivity('next', first)
  return yield context.callActivity('next', second)
})
await runtime.start()

const client = new DaprWorkflowClient()
let workflowCount = 0
const start = fromAsync(async () => {
  // The SDK does not send an input of 0.
  const input = ++workflowCount
  const id = await client.scheduleNewWorkflow('three', input)
  const state = await client.waitForWorkflowCompletion(id, true, 60)
  assert.equal(state?.serializedOutput, String(input + 3))
})
const processes = pids.map((pid) => ({ cpuUs: () => Promise.resolve(cpuUsOf(Number(pid))) }))

reportReady(
  {},
  {
    measure: (load: Load) =>
      measure({ ...load, start, processes, ownCpu: false }, { quick: false }),
  },
)
