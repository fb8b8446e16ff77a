/** The commands for damage and stuck transactions as real processes, against one control plane. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, readdirSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { before, test } from 'node:test'
import { startControlPlane } from '@settee/test-support/control-plane'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner } from '@settee/test-support/owner'
import { until } from '@settee/test-support/until'
import { createControlPlane } from '@settee/server'
import { repairFolder, takeOffline } from '@settee/server/internal/backup'
import { createApp, producer, tcc, topic, transactions } from '../src/index.ts'
import { runSettee } from './process.ts'

const owner = createFileOwner()
const dir = createTemporaryFolder(owner)
const at = (...names: string[]) => join(dir, ...names)
const plane = await startControlPlane(owner, createControlPlane(), {
  argv: ['--log.level=off', '--mq.min-free=0', `--data=${at('live')}`],
})
const { url } = plane
const shop = await createApp({ name: 'shop' }).start({
  argv: [`--url=${url}`, '--log.level=off', '--observe.traces=false'],
})
owner.defer(() => shop.stop())

async function run(line: string, expectedCode = 0): Promise<string> {
  const env = { ...process.env, NODE_OPTIONS: '', SETTEE_URL: url }
  const { code, stdout, stderr } = await runSettee(line.split(' '), { cwd: dir, env })
  assert.equal(code, expectedCode, stdout + stderr)
  return stdout + stderr
}

async function ask(path: string, change?: object): Promise<string> {
  const body = JSON.stringify({ ...change, by: 'ada' })
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
  const response = await fetch(`${url}/api/v1${path}`, change && post)
  assert.ok(response.ok, path)
  return response.text()
}

/** Overwrites the start of `text` in the first segment with more than a checksum can correct. */
async function damage(folder: string, text: string): Promise<void> {
  await using file = await open(at(folder, 'segment-0000000000000001.log'), 'r+')
  const { buffer } = await file.read(Buffer.alloc(2 ** 16))
  assert.ok(buffer.includes(text))
  await file.write('####', buffer.indexOf(text))
}

const intactJournal = createTemporaryFolder(owner)
const lostMessage = /Lost: 1 message.*orders +@1 .* order-2\n/s

before(async () => {
  for (const n of [1, 2, 3]) {
    await producer(shop.context).send(topic<string>('orders'), `parcel ${n}`, { id: `order-${n}` })
    await ask(`/config/documents/fee${n}/publish`, { group: 'bank', content: `costs ${n}` })
  }
  // The start of the incident about the damage would be a further record of the stream `config`.
  cpSync(at('live/journal'), intactJournal, { recursive: true })
  await damage('live/mq', 'parcel 2')
})

test('backup and restore take a damaged queue only with --accept-damage, and repair lists the loss', async () => {
  assert.match(await run('backup file', 1), /is damaged at bytes .* --accept-damage/)
  assert.deepEqual(readdirSync(dir), ['live'])
  assert.match(await run('backup file --accept-damage'), /file has a damaged queue/)
  assert.match(await run('restore file --data restored', 1), /--accept-damage/)
  assert.equal(existsSync(at('restored')), false)
  assert.match(await run('restore file --data restored --accept-damage'), /run settee repair/)
  assert.match(await run('repair --data restored --dry-run'), /will be lost.*Nothing was changed/s)
  assert.match(await run('repair --data restored'), lostMessage)
})

test('mq quarantine lists the damaged message, and quarantines it unless it is a dry run', async () => {
  assert.match(await run('mq quarantine --dry-run'), lostMessage)
  assert.equal(existsSync(at('live/quarantine')), false)
  assert.match(await run('mq quarantine --why disk'), lostMessage)
  const [time] = readdirSync(at('live/quarantine'))
  assert.ok(existsSync(at('live/quarantine', time!, 'lost-messages.json')))
  const messages = await ask('/mq/topics/orders/messages')
  assert.deepEqual(messages.match(/parcel \d|unreadable/g)?.toSorted(), ['parcel 1', 'parcel 3'])
})

test('repair leaves a journal with a lost record as it is until keep or drop is chosen', async () => {
  cpSync(intactJournal, at('keep/journal'), { recursive: true })
  mkdirSync(at('keep/mq'))
  await damage('keep/journal', 'costs 2')
  cpSync(at('keep'), at('drop'), { recursive: true })
  await assert.rejects(
    Array.fromAsync(takeOffline(at('keep'), '')),
    /settee repair.*backup only if/,
  )
  assert.match(await run('repair --data keep', 1), /config has lost 1 record.*nothing was changed/s)
  for (const [choice, fate, left] of [
    ['keep', 'kept', ['costs 1', 'costs 3']],
    ['drop', 'dropped', ['costs 1']],
  ] as const) {
    // The repair ends before it has shown its result, so the next one must show it.
    const options = { isDryRun: false, isOnlyCopy: false, laterRecords: choice }
    const report = () => assert.fail('interrupted')
    await assert.rejects(repairFolder(at(choice), { ...options, report }), /interrupted/)
    await assert.rejects(takeOffline(at(choice), '').next(), /repair .* did not finish/)
    const output = await run(`repair --data ${choice} --later-records ${choice}`)
    assert.ok(output.includes(`later records that were ${fate}: 1.`), output)
    await using held = new AsyncDisposableStack()
    const argv = ['--log.level=off', '--mq.min-free=0', `--data=${at(choice)}`]
    const { url: address } = await startControlPlane(held, createControlPlane(), { argv })
    const documents = await Promise.all(
      [1, 2, 3].map(async (n) =>
        (await fetch(`${address}/api/v1/config/documents/fee${n}?group=bank`)).text(),
      ),
    )
    assert.deepEqual(documents.join().match(/costs \d/g), left)
  }
})

test('tx retry does not show the old error as its result, and tx resolve prints what is left to do', async () => {
  const tx = transactions(shop.context)
  const pay = tcc(tx, {
    name: 'bank',
    try: ({ cents }: { cents: number }) => cents,
    confirm: () => Promise.reject(new Error('the hold has expired')),
    cancel: () => {},
  })
  await tx.run({ name: 'buy' }, () => pay({ cents: 500 }))
  const xid = /"xid":"(.+?)"/.exec(await ask('/tx/transactions'))![1]!
  const path = `/tx/transactions/${xid}`
  const branchId = await until(
    async () => /"failingBranch":\{.*?"branchId":"?(\d+)/.exec(await ask(path))?.[1],
  )
  assert.equal(
    await run(`tx retry ${xid}`),
    `The coordinator is calling the branch. For the result: settee tx show ${xid}\n`,
  )
  assert.match(
    await run(`tx resolve ${xid} ${branchId} --why ticket`),
    /^Resolved branch \d+ \("bank"\).*what the confirm would have done.*"cents":500/s,
  )
  await until(async () => (await ask(path)).includes('"status":"Committed"'))
})
