/** The workflow SDKs of Python, JavaScript, Go and Java pass one list of scenarios. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { startProgram, type Json } from '@settee/interop/java'
import { eventually, type CheckGroup, type Report } from '@settee/interop/report'
import {
  createApp,
  daprWorkflow,
  defineWorkflow,
  orchestrate,
  workflowEvent,
  workflows,
} from 'settee'
import { createFolder, settee, startControlPlane } from '../processes.ts'
import { target } from '../sdks.ts'
import { installWorkflowSdks, type WorkflowSdk } from './sdks.ts'

interface State {
  readonly status: string
  readonly output?: string
}

/** Runs an operation of the SDK's client on an instance. */
type Peer = <Result = State>(
  op: string,
  instance: string,
  name?: string,
  value?: Json,
) => Promise<Result>

export const build = installWorkflowSdks

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const sdks = await installWorkflowSdks()
  const url = await startControlPlane(stack)
  const peers = new Map<string, Peer>()
  for (const sdk of sdks) {
    report.peer(sdk.name, sdk.version)
    peers.set(sdk.appId, await startPeer(stack, url, sdk))
  }
  await Promise.all(
    Array.from(peers, async ([appId, peer]) => {
      const group = report.group(`workflows of ${appId}`)
      for (const [name, run] of Object.entries(scenarios))
        await group.check(name, () => run(peer, appId))
    }),
  )
  await checkPythonOnly(report.group('workflows of python'), peers.get('python')!)
  await checkTypeScript(report.group('workflows from TypeScript'), stack, url)
}

async function startPeer(
  stack: AsyncDisposableStack,
  url: string,
  { appId, command }: WorkflowSdk,
): Promise<Peer> {
  const flags = [`--url=${url}`, `--app-id=${appId}`, `--config.copy-dir=${createFolder(stack)}`]
  const words = [...settee, 'runtime', 'run', ...flags, '--', ...command]
  const program = await startProgram(
    process.execPath,
    words,
    join(target, 'logs', `workflows-${appId}.log`),
  )
  stack.defer(() => program.stop())
  return async (op, instance, name = '', value = null) =>
    (await program.request(op, { instance, name, value }))['value'] as never
}

async function expectResult(peer: Peer, id: string, result: Json): Promise<void> {
  const { status, output } = await peer('wait', id)
  assert.equal(status, 'COMPLETED', `${status}: ${output}`)
  assert.deepEqual(JSON.parse(output!), result)
}

function waitForStatus(peer: Peer, id: string, status: string): Promise<void> {
  return eventually(`${id} is ${status}`, async () => (await peer('get', id)).status === status)
}

const scenarios: Readonly<Record<string, (peer: Peer, appId: string) => Promise<void>>> = {
  async 'activities run in series and in parallel, and the id can be used again'(peer) {
    await peer('start', 'chain', 'chain', 1)
    await expectResult(peer, 'chain', 12)
    await peer('start', 'chain', 'chain', 10)
    await expectResult(peer, 'chain', 39)
  },
  async 'the error of an activity fails the workflow'(peer) {
    await peer('start', 'negative', 'chain', -1)
    const { status, output } = await peer('wait', 'negative')
    assert.equal(status, 'FAILED')
    assert.match(output!, /négatif/)
  },
  async 'a timer fires, an early event is kept, and a running id is refused'(peer) {
    const startedAt = Date.now()
    await peer('start', 'early', 'approval')
    await assert.rejects(peer('start', 'early', 'approval'), /already exists/)
    await peer('raise', 'early', 'approved', '是 "yes"')
    await expectResult(peer, 'early', '是 "yes"')
    assert.ok(Date.now() - startedAt >= 1000)
  },
  async 'a parent gets the result of its child'(peer) {
    await peer('start', 'family', 'parent')
    await waitForStatus(peer, 'family-child', 'RUNNING')
    await peer('raise', 'family-child', 'approved', 'ok')
    await expectResult(peer, 'family', 'ok')
  },
  async 'a suspended workflow waits, and continue-as-new keeps its events'(peer) {
    await peer('start', 'sum', 'counter', 100)
    await waitForStatus(peer, 'sum', 'RUNNING')
    await peer('suspend', 'sum')
    for (const number of [1, 2, 3, -1]) await peer('raise', 'sum', 'add', number)
    assert.equal((await peer('get', 'sum')).status, 'SUSPENDED')
    await peer('resume', 'sum')
    await expectResult(peer, 'sum', 106)
  },
  async 'terminate and purge reach the child if the SDK asks for it'(peer, appId) {
    const isRecursive = appId === 'python' || appId === 'go'
    await peer('start', 'doomed', 'parent')
    await waitForStatus(peer, 'doomed-child', 'RUNNING')
    await peer('terminate', 'doomed', '', 'enough')
    assert.deepEqual(await peer('wait', 'doomed'), { status: 'TERMINATED', output: '"enough"' })
    if (isRecursive) await waitForStatus(peer, 'doomed-child', 'TERMINATED')
    await peer('purge', 'doomed')
    assert.equal((await peer('get', 'doomed')).status, 'ABSENT')
    assert.equal((await peer('get', 'doomed-child')).status, isRecursive ? 'ABSENT' : 'RUNNING')
  },
}

async function checkPythonOnly(group: CheckGroup, peer: Peer): Promise<void> {
  await group.check('a retry policy repeats an activity, as the history shows', async () => {
    await peer('start', 'retrying', 'retrying')
    assert.equal((await peer('wait', 'retrying')).status, 'FAILED')
    const events = await peer<string[]>('history', 'retrying')
    assert.equal(events.filter((name) => /task_?failed/i.test(name)).length, 3, events.join())
  })
  await group.check('the list has each id once, and no purged one', async () => {
    const ids = ['chain', 'early', 'family', 'family-child', 'negative', 'retrying', 'sum']
    assert.deepEqual((await peer<string[]>('list', '')).toSorted(), ids)
  })
  for (const app of ['node', 'go', 'java']) {
    await group.check(`an activity and a child run in ${app}`, async () => {
      await peer('start', `to-${app}`, 'elsewhere', app)
      await expectResult(peer, `to-${app}`, 15)
    })
  }
}

async function checkTypeScript(
  group: CheckGroup,
  stack: AsyncDisposableStack,
  url: string,
): Promise<void> {
  const approval = daprWorkflow<void, Json>('python', 'approval')
  const chain = daprWorkflow<number, number | bigint>('python', 'chain')
  const outer = defineWorkflow('outer', (flow, number: number) => flow.child(chain, number))
  const app = createApp({ name: 'typescript' }).use(orchestrate(outer))
  const { context } = stack.adopt(await app.start({ argv: [`--url=${url}`] }), (one) => one.stop())
  const { start, signal, result } = workflows(context)
  await group.check('it starts, signals and awaits a Python workflow', async () => {
    const value = { text: '"é"\n是😀', list: [0.1, -1e-7, null, true], empty: {} }
    await start(approval, undefined, { id: 'typed' })
    await signal(approval, 'typed', workflowEvent<Json>('approved'), value)
    assert.deepEqual(await result(approval, 'typed'), value)
  })
  await group.check(
    'a Python workflow is its child, and a large integer keeps its digits',
    async () => {
      const { id } = await start(outer, Number.MAX_SAFE_INTEGER)
      assert.equal(await result(outer, id), 3n * BigInt(Number.MAX_SAFE_INTEGER) + 9n)
    },
  )
}
