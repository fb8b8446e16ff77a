/** Runs the workflows and the requests of the scenarios with Dapr's JavaScript SDK. */
import { answerLines } from '@settee/interop/lines'
import { loadWorkflowSdk, type State } from './javascript-sdk.ts'

interface Request {
  readonly instance: string
  readonly name: string
  readonly value: unknown
}

const { WorkflowRuntime, DaprWorkflowClient, WorkflowRuntimeStatus } = loadWorkflowSdk(
  process.argv[2]!,
)
const runtime = new WorkflowRuntime()
runtime.registerActivityWithName('increment', (_context, number) => {
  if (number < 0) throw new Error('négatif')
  return number + 1
})
runtime.registerWorkflowWithName('chain', async function* (context, input) {
  const number = (yield context.callActivity('increment', input)) as number
  const tasks = [0, 1, 2].map((i) => context.callActivity('increment', number + i))
  return ((yield context.whenAll(tasks)) as number[]).reduce((sum, one) => sum + one)
})
runtime.registerWorkflowWithName('approval', async function* (context) {
  yield context.createTimer(1)
  return yield context.waitForExternalEvent('approved')
})
runtime.registerWorkflowWithName('parent', async function* (context) {
  return yield context.callChildWorkflow(
    'approval',
    undefined,
    `${context.getWorkflowInstanceId()}-child`,
  )
})
runtime.registerWorkflowWithName('counter', async function* (context, total) {
  const number = (yield context.waitForExternalEvent('add')) as number
  return number < 0 ? total : context.continueAsNew(total + number, true)
})
await runtime.start()

const client = new DaprWorkflowClient()
const describe = (state: State | undefined) => ({
  status: state === undefined ? 'ABSENT' : WorkflowRuntimeStatus[state.runtimeStatus],
  output: state?.workflowFailureDetails?.getErrorMessage() ?? state?.serializedOutput,
})
await answerLines<Request>({
  start: ({ instance, name, value }) => client.scheduleNewWorkflow(name, value, instance),
  get: ({ instance }) => client.getWorkflowState(instance, true).then(describe),
  wait: ({ instance }) => client.waitForWorkflowCompletion(instance, true, 50).then(describe),
  raise: ({ instance, name, value }) => client.raiseEvent(instance, name, value),
  suspend: ({ instance }) => client.suspendWorkflow(instance),
  resume: ({ instance }) => client.resumeWorkflow(instance),
  terminate: ({ instance, value }) => client.terminateWorkflow(instance, value),
  purge: ({ instance }) => client.purgeWorkflow(instance),
})
