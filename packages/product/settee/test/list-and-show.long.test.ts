/** Tests the list and show commands of every noun, against a control plane with sample data. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { createControlPlane } from '@settee/server'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createFileOwner, onCleanUp } from '@settee/test-support/owner'
import { anyPorts, start } from './process.ts'
import { addSampleData } from './support/sample-data.ts'

const owner = createFileOwner()
const plane = await startControlPlane(owner, createControlPlane(), { argv: ['--log.level=off'] })
const { url } = plane
const { xid, traceId, stop } = await addSampleData(url)
onCleanUp(owner, stop)

/** @returns the output of each command line, in a terminal that is `columns` wide. */
async function runAll(lines: readonly string[], columns = 100): Promise<string[]> {
  const script = join(import.meta.dirname, 'support', 'commands-process.ts')
  const setWidth = `--import=data:text/javascript,process.stdout.columns=${columns}`
  const args = ['--conditions=@settee/source', setWidth, script, ...lines]
  const { stdout } = await start(process.execPath, args, { env: { SETTEE_URL: url } }).ended
  return JSON.parse(stdout) as string[]
}

test('each list is a table within 100 columns, with one line for each row', async () => {
  const nouns = ['tx', 'mq', 'registry', 'observe', 'guard', 'config', 'job', 'saga', 'application']
  const lines = [
    ...nouns.map((noun) => `${noun} list`),
    'mq dead-letters orders shop',
    'alerts rules',
  ]
  for (const [index, output] of (await runAll(lines)).entries()) {
    assert.match(output, /^[ a-z\d]+\n[ ─]+\n( {2}\S.*\n)+(\n|$)/, `${lines[index]}\n${output}`)
    assert.doesNotMatch(output, /.{101}/)
  }
})

test('show prints one item, or names the command that lists them', async () => {
  const expected = {
    [`tx show ${xid}`]: /key +order-42\n[^]*Branches:[^]*Timeline:/,
    [`observe show ${traceId}`]: /start ms +took ms/,
    'application show shop': /Instances:[^]*Contracts served:[^]*Jobs:[^]*settle/,
    'application show shpo': /^settee: there is no application "shpo"; did you mean "shop"/,
    'mq show orders': /messages +1\n/,
    'registry show shop.inventory.StockService:1.0@DEFAULT': /Endpoints:[^]*online/,
    'guard show shop':
      /StockService[^]*Rules:[^]*limit +pay +5\n +└ calls per second; per instance/,
    'config show shop': /shop\.limit +7\n/,
    'job show settle': /cron +0 2 \* \* \*/,
    'saga show deliver order-42': /waiting for the event "arrived"/,
    'alerts show calls-fail': /condition +settee_service_error_ratio/,
    'cluster show nowhere': /^settee: there is no node "nowhere"; see settee cluster list\n$/,
    'alerts show': /^settee: usage: settee alerts show NAME\n$/,
  }
  const outputs = await runAll(Object.keys(expected))
  for (const [index, pattern] of Object.values(expected).entries()) {
    assert.match(outputs[index]!, pattern)
  }
})

test('the tables fit 80 columns, and keep the values that identify a row', async () => {
  const expected = {
    'tx list': /^ {2}\d+ +purchase-of-a-product.* order-42 +\w/m,
    [`tx show ${xid}`]: / branch registered +\d+ /,
    'guard list': / call:shop\.inventory\.StockService:1\.0\.deduct /,
    'observe list': /^ {2}[\da-f]{32} /m,
    'mq show orders': / in flight /,
    'saga list': / order-42 +waiting /,
    'job list': / settle /,
  }
  const outputs = await runAll(Object.keys(expected), 80)
  for (const [index, pattern] of Object.values(expected).entries()) {
    assert.match(outputs[index]!, pattern)
    // The JSON data of a branch stays on one line, so that it can be copied.
    assert.doesNotMatch(outputs[index]!, /^(?! {2}data ).{81}/m)
  }
})

test('commands accept a bare transaction id, a label of a state and a short service name', async () => {
  const id = xid.split(':').at(-1)!
  const expected = {
    [`tx show ${id}`]: new RegExp(`xid +${xid}\n[^]*state +waiting \\(retrying commit\\)`),
    [`tx show ${id.slice(0, -1)}`]: /there is no transaction \d+; .* full xid \(host:port:id\)/,
    [`tx retry ${id} --by=ada`]: new RegExp(`settee tx show ${xid}\n`),
    'tx list --state=waiting': /order-42 +waiting/,
    'tx list --state=retrying': /order-42 +waiting/,
    'tx list --state=rolled-back': /^No transactions/,
    'registry show shop.inventory.StockService': /service +\S+StockService:1\.0@DEFAULT\n/,
    'registry show shop.inventory.Stock': /^settee: there is no service .* did you mean /,
  }
  const outputs = await runAll(Object.keys(expected))
  for (const [index, pattern] of Object.values(expected).entries()) {
    assert.match(outputs[index]!, pattern)
  }
})

test('tx show, find and changes use the words of the console', async () => {
  const [transaction, timeline, , changes] = await runAll([
    `tx show ${xid}`,
    'find order-42',
    'saga compensate deliver order-42 --by=ada',
    'changes',
  ])
  assert.doesNotMatch(transaction!, /Seata|CommitRetrying|Phase(One|Two)_/)
  assert.match(timeline!, /saga waiting/)
  assert.match(changes!, /before: waiting/)
})

test('the list of traces has a time range', async () => {
  const [recent, old, invalid] = await runAll(
    ['--since=1h', '--until=1h', '--since=soon'].map((flag) => `observe list ${flag}`),
  )
  assert.match(recent!, /^ {2}[\da-f]{32} /m)
  assert.match(old!, /^No traces/)
  assert.match(invalid!, /must be a duration such as 2h/)
})

test('a change that is repeated for several arguments prints every response', async () => {
  const [output] = await runAll(['mq send audit one audit two --by=ada'])
  assert.match(output!, /^Sent .* at @0\..*\nSent .* at @1\..*\n$/)
})

test('the last provider is drained only with --force, and is listed until it is undrained', async () => {
  const [json] = await runAll(['registry show shop.inventory.StockService --json'])
  const { address } = (JSON.parse(json!) as { endpoints: { address: string }[] }).endpoints[0]!
  const expected = {
    [`registry drain shop ${address} --by=ada`]: /^settee: .* is the last provider of .*--force/s,
    [`registry drain shop ${address} --by=ada --force`]:
      /have no provider now.*registry undrain shop/s,
    'registry drains': /shop +127\S+ +registered .* ada/,
    'application list': /shop +default +\d+ \(1 drained\)/,
    [`registry undrain shop ${address} --by=ada`]: /is no longer drained/,
    'application changes shop': /undrained[^]* drained[^]* refused/,
  }
  const outputs = await runAll(Object.keys(expected))
  for (const [index, pattern] of Object.values(expected).entries()) {
    assert.match(outputs[index]!, pattern)
  }
})

test('settee dev loads the commands of no service, and none of the proxy or the runtime', async () => {
  const hook = `
    import { registerHooks } from 'node:module'
    registerHooks({ load: (url, context, next) => (console.error(url), next(url, context)) })`
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(hook)}` }
  const sources = ['--conditions=@settee/source', join(import.meta.dirname, '../bin/settee.js')]
  const dev = start(process.execPath, [...sources, 'dev', ...anyPorts, '--data='], { env })
  await dev.waitFor(/is ready/)
  dev.child.kill()
  const loaded = (await dev.ended).stderr.split('\n')
  const packages = loaded.flatMap(
    (path) => /packages\/\w+\/(\w+)\/src\/(.*\/)?cli\b/.exec(path)?.[1] ?? [],
  )
  assert.deepEqual([...new Set(packages)].toSorted(), ['boot', 'settee'])
  const meshParts = loaded.flatMap(
    (path) => /packages\/sidecars\/mesh\/src\/(\w+)/.exec(path)?.[1] ?? [],
  )
  assert.deepEqual([...new Set(meshParts)].toSorted(), ['api', 'server'])
  const runtimeModules = loaded.flatMap((path) => /\/runtime\/src\/([\w.]+)/.exec(path)?.[1] ?? [])
  assert.deepEqual([...new Set(runtimeModules)].toSorted(), ['api.ts', 'server'])
})
