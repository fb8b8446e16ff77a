/** Beside a node or worker of 0.3.0, each later feature of workflows works, waits or is refused by name. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test, type TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { startPostgres } from '@settee/databases/postgres'
import { startNode } from '@settee/test-support/process'
import { createApp, defineLimit, defineWorkflow, jobs, orchestrate, schedule } from 'settee'
import { workflowEvent, workflowQuery, workflowRequest, workflows } from 'settee'
import type { Module, Workflow } from 'settee'
import { checkOut } from '../src/checkout.ts'
import { anyPorts, createApi, eventually, runSettee, startControlPlane } from '../src/processes.ts'
import { readReleaseCommits } from '../src/published.ts'
import { createTemporaryFolder } from '../src/releases.ts'

const old = await checkOut(readReleaseCommits().get('0.3.0')!)
after(() => old.remove())

const go = workflowEvent('go')
const double = workflowRequest<number, number>('double')
const name = workflowQuery<void, string>('name')
const limit = defineLimit('bank', { concurrency: 1 })
const attributes = { customer: 'ada' }
const [id, hour] = ['a', 3_600_000]

// worker-process.ts has the earlier code of these two.
const plain = defineWorkflow('plain', async (flow) => {
  const first = await flow.step('first', () => 'new')
  await flow.waitFor(go)
  return [first, await flow.step('second', () => 'new')]
})
const till = defineWorkflow('till', async (flow) => {
  flow.handle(double, (value) => 2 * value)
  flow.answer(name, () => 'till')
  await flow.waitFor(go)
})
const scoped = defineWorkflow('scoped', (flow) =>
  flow.within({ timeoutMs: 50 }, () => flow.sleep(hour)).catch(() => 'late'),
)
const tagged = defineWorkflow('tagged', async (flow) => flow.setAttributes(attributes))
const limited = defineWorkflow('limited', (flow) => flow.step('pay', () => {}, { limit }))
const parent = defineWorkflow('parent', (flow) =>
  flow.child(scoped, undefined, { timeoutMs: hour }),
)
const tagging = defineWorkflow('tagging', (flow) => flow.child(scoped, undefined, { attributes }))
const reporting = defineWorkflow('reporting', (flow) =>
  flow.step('copy', async (step) => {
    step.report(1)
    await new Promise((resolve) => setTimeout(resolve, 5000))
  }),
)
/** The workflows that must wait for the upgrade, with their incidents. */
const waiting = new Map<Workflow<undefined>, RegExp>([
  [tagged, /attributes need.* 0\.4\.0/],
  [tagging, /attributes need.* 0\.4\.0/],
  [limited, /limit.*bank.* 0\.4\.0/],
  [parent, /timeoutMs.* 0\.4\.0/],
  [reporting, /step\.report\(\) needs 0\.4\.0/],
])

async function connect(url: string, ...modules: Module[]) {
  const app = await createApp({ name: 'shop', stepDefaults: { retryForMs: Infinity } })
    .use(modules)
    .start({ argv: [`--url=${url}`, '--log.level=off'] })
  const client = workflows(app.context)
  const untilStatus = (workflow: Workflow, id: string, pattern: RegExp) =>
    eventually(async () => assert.match(JSON.stringify(await client.status(workflow, id)), pattern))
  const stop = () => app.stop()
  return { ...client, ...jobs(app.context), untilStatus, stop, [Symbol.asyncDispose]: stop }
}

async function startShop(url: string) {
  const statements: unknown[] = []
  const job = schedule('statement', { limit }, (run) => void statements.push(run.payload))
  const all: Workflow[] = [plain, till, scoped, ...waiting.keys()]
  return { ...(await connect(url, job, ...all.map((one) => orchestrate(one)))), url, statements }
}
type Shop = Awaited<ReturnType<typeof startShop>>

async function startOldWorker(t: TestContext, url: string, id: string) {
  const worker = startNode(t, [join(old.path, 'releases/src/workflows/worker-process.ts'), url, id])
  await eventually(() => assert.match(worker.stdout, /ready/, worker.stderr))
  return async () => {
    worker.child.kill('SIGTERM')
    await worker.ended
  }
}

async function checkRefusals(shop: Shop): Promise<void> {
  const { start, request } = shop
  await shop.enqueue('statement', 'ada', { limitKey: 'ada' })
  for (const one of [till, scoped, ...waiting.keys()]) await start(one, undefined, { id })
  const [code, message] = ['SETTEE_WORKFLOW_UNSUPPORTED', /attributes.* 0\.4\.0/]
  await assert.rejects(start(till, undefined, { attributes }), { code, message })
  await assert.rejects(start(till, undefined, { timeoutMs: hour }), /timeoutMs.* 0\.4\.0/)
  await assert.rejects(start(till, undefined, { id, ifEnded: 'restart' }), /ifEnded.* 0\.4\.0/)
  await assert.rejects(request(till, 'b', double, 1, { orStart: {} }), /request.* 0\.4\.0/)
  assert.equal((await shop.list(till)).items.length, 1, 'a refused call starts nothing')
  assert.equal(await shop.result(scoped, id), 'late')
  for (const [workflow, problem] of waiting) await shop.untilStatus(workflow, id, problem)
  const incidents = await createApi(shop.url)('GET /system/incidents')
  assert.match(JSON.stringify(incidents), /declaration of job ..statement[^}]*refused[^}]*limit/)
  assert.deepEqual(shop.statements, [])
}

async function checkHealing(shop: Shop): Promise<void> {
  for (const workflow of waiting.keys()) await shop.untilStatus(workflow, id, /"succeeded"/)
  await eventually(() => assert.deepEqual(shop.statements, ['ada']))
  for (const workflow of [tagged, scoped])
    assert.equal((await shop.list(workflow, { attributes })).items.length, 1)
  assert.equal(await shop.request(till, id, double, 21), 42)
  assert.equal(await shop.query(till, id, name), 'till')
  assert.equal((await shop.start(scoped, undefined, { id, ifEnded: 'restart' })).run, 2)
}

test('a server of 0.3.0 ignores no feature or filter, and its upgrade ends the waits', async () => {
  using folder = createTemporaryFolder()
  const args = ['server', `--data=${folder.path}`, ...anyPorts, `--http.port=${await freePort()}`]
  await using plane = await startControlPlane(args, { root: old.path })
  await using shop = await startShop(plane.url)
  await checkRefusals(shop)
  const refusal = { code: 'SETTEE_WORKFLOW_UNSUPPORTED' }
  await assert.rejects(shop.list(till, { attributes }), refusal)
  await assert.rejects(shop.list(till, { errorCode: 'ECONNREFUSED' }), refusal)
  await assert.rejects(shop.query(till, id, name), refusal)
  await assert.rejects(shop.status(till, id, { run: 2 }), refusal)
  const run = (line: string) => runSettee([...line.split(' '), `--url=${plane.url}`])
  for (const [line, stderr] of Object.entries({
    'workflow list --attributes customer=ada': /--attributes needs.* 0\.4\.0/,
    'saga list --error-code X': /--error-code needs.* 0\.4\.0/,
    'workflow show till a --run-number 2': /--run-number needs.* 0\.4\.0/,
    'workflow bulk cancel till --error-code X --by ada': /--error-code needs.* 0\.4\.0/,
  }))
    await assert.rejects(run(line), { stderr })
  // The old server itself refuses it too, in case the lead moves after the command's check.
  const bulk = { workflow: 'till', attributes: 'customer=ada', by: 'ada' }
  await assert.rejects(createApi(plane.url)('POST /workflow/bulk/cancel', bulk), /400.*attributes/)
  await plane.stop('SIGTERM')
  await using _upgraded = await startControlPlane(args)
  await checkHealing(shop)
})

test('a new leader refuses the features until its follower of 0.3.0 is upgraded', async () => {
  using folder = createTemporaryFolder()
  await using stack = new AsyncDisposableStack()
  const postgres = stack.adopt(await startPostgres(), (server) => server.stop())
  const sharedFlags = ['server', `--journal=${postgres.url}`, '--cluster.lease=30s', ...anyPorts]
  const argsOf = async (node: string) =>
    sharedFlags.concat(`--data=${join(folder.path, node)}`, `--cluster.port=${await freePort()}`)
  await using leader = await startControlPlane(await argsOf('a'))
  const args = await argsOf('b')
  await using follower = await startControlPlane(args, { root: old.path })
  const api = createApi(leader.url)
  await eventually(async () =>
    assert.match(JSON.stringify(await api('GET /cluster/nodes')), /"0\.3\.0"/),
  )
  await using shop = await startShop(leader.url)
  await checkRefusals(shop)
  assert.equal(await shop.query(till, id, name), 'till')
  assert.deepEqual(await shop.list(till, { attributes }), { items: [] })
  assert.equal(await follower.stop('SIGTERM'), 0, follower.output())
  await using _upgraded = await startControlPlane(args)
  await checkHealing(shop)
})

test('a worker of 0.3.0 leaves requests, time limits and runs to a new one', async (t) => {
  using folder = createTemporaryFolder()
  await using plane = await startControlPlane(['server', `--data=${folder.path}`, ...anyPorts])
  await using client = await connect(plane.url)
  const stopWorker = await startOldWorker(t, plane.url, id)
  await client.signal(plain, id, go, undefined)
  assert.deepEqual(await client.result(plain, id), ['old', 'old'])
  await client.signalWithStart(plain, id, go, undefined, { ifEnded: 'restart' })
  await client.start(till, undefined, { id: 'timed', timeoutMs: 1000 })
  const answers: unknown[] = []
  const note = (outcome: unknown) => answers.push(outcome)
  void client.request(till, id, double, 21, { orStart: { attributes } }).then(note, note)
  await client.untilStatus(till, id, /"awaitedEvents":\["go"\]/)
  await client.untilStatus(plain, id, /newer release/)
  await client.untilStatus(till, 'timed', /newer release/)
  await assert.rejects(client.query(till, id, name), { code: 'SETTEE_WORKFLOW_UNAVAILABLE' })

  await using _worker = await connect(plane.url, orchestrate(plain), orchestrate(till))
  await eventually(() => assert.deepEqual(answers, [42]))
  await client.untilStatus(till, 'timed', /SETTEE_WORKFLOW_TIMEOUT/)
  await client.untilStatus(plain, id, /"succeeded"/)
  assert.deepEqual(await client.result(plain, id, { run: 2 }), ['new', 'new'])
  for (const value of [1, 2, 3, 4]) {
    const signal = AbortSignal.timeout(30_000)
    assert.equal(await client.request(till, id, double, value, { signal }), 2 * value)
  }
  assert.equal((await client.list(till, { attributes })).items.length, 1)
  await stopWorker()
})

test('without the features, 0.3.0 opens the data, and workers of both releases take turns', async (t) => {
  using folder = createTemporaryFolder()
  const args = ['server', `--data=${folder.path}`, ...anyPorts]
  await using plane = await startControlPlane(args)
  await using first = await connect(plane.url, orchestrate(plain))
  await first.signalWithStart(plain, 'ended', go, undefined, {})
  await first.result(plain, 'ended')
  await first.start(plain, undefined, { id })
  await first.untilStatus(plain, id, /"go"/)
  await first.stop()
  await plane.stop('SIGTERM')

  await using oldPlane = await startControlPlane(args, { root: old.path })
  await using client = await connect(oldPlane.url)
  assert.deepEqual(await client.result(plain, 'ended'), ['new', 'new'])
  const stopWorker = await startOldWorker(t, oldPlane.url, 'b')
  await client.signal(plain, id, go, undefined)
  assert.deepEqual(await client.result(plain, id), ['new', 'old'])
  await client.untilStatus(plain, 'b', /"go"/)
  await stopWorker()
  await using last = await connect(oldPlane.url, orchestrate(plain))
  await last.signal(plain, 'b', go, undefined)
  assert.deepEqual(await last.result(plain, 'b'), ['old', 'new'])
})
