import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { TestSite } from '@settee/test-support/gateway'
import { startTestEnvironment } from '@settee/server/internal/testing'
import { commandFile, startNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'

function spawnGateway(stack: AsyncDisposableStack, { dir }: TestSite, args: readonly string[]) {
  return startNode(stack, [commandFile, 'gateway', ...args], {
    env: { ...process.env, XDG_STATE_HOME: dir },
  })
}

test('settee gateway checks a file, runs it, reloads on SIGHUP, stops and prints the audit log', async () => {
  await using stack = new AsyncDisposableStack()
  const plane = stack.adopt(await startTestEnvironment(), (one) => one.stop())
  const [bank, shop] = [new TestSite(stack, 'bank'), new TestSite(stack, 'shop')]
  const file = { listen: 0, sites: { shop: shop.entry() }, exports: { topics: { paid: 'shop' } } }
  const path = bank.writeFile(file)
  const check = spawnGateway(stack, bank, ['check', path])
  const run = spawnGateway(stack, bank, ['run', path, '--url', plane.url, '--check-every', '0'])
  assert.equal((await check.ended).code, 0)
  assert.match(check.output, /export +topic +paid +shop/)
  const [, dial, metrics] = await until(() => {
    assert.equal(run.child.exitCode, null, run.output)
    return /is ready: links at (\S+), metrics at (\S+)\n/.exec(run.output)
  })
  const { links } = (await shop.startGateway({ sites: { bank: bank.entry({ dial }) } })).gateway
  await until(() => links.of('bank')[0])
  assert.match(await (await fetch(metrics!)).text(), /^settee_gateway_links{site="shop"} 1$/m)
  bank.writeFile({ ...file, exports: { topics: { booked: 'shop' } } }, path)
  run.child.kill('SIGHUP')
  await until(() => links.of('bank')[0]?.offer.topics[0] === 'booked')
  run.child.kill('SIGTERM')
  assert.equal((await run.ended).code, 0)

  const entry = { v: 1, time: new Date().toJSON(), kind: 'call', direction: 'in', site: 'shop' }
  const refused = { ...entry, caller: 'a\n\u001b[2J', resource: 'a.B', method: 'get', code: 'X' }
  const line = JSON.stringify({ ...refused, outcome: 'refused', durationMs: 1, traceId: '' })
  const dir = join(bank.dir, 'audit')
  writeFileSync(join(dir, 'audit-20990101T000000000Z-0.jsonl'), `${line}\n{"v":1,"ti`)
  const text = spawnGateway(stack, bank, ['audit', dir, '--outcome', 'refused', '--since', '1h'])
  const json = spawnGateway(stack, bank, ['audit', dir, '--json'])
  assert.deepEqual([(await text.ended).code, (await json.ended).code], [0, 0])
  const [first, second, ...rest] = text.output.split('\n')
  assert.match(first!, /refused +call +from shop +a\.B\.get +caller="a\\n\\u001b\[2J"/)
  assert.match(second!, /damaged: line 2 /)
  assert.deepEqual(rest, [''])
  const lines = json.output.trim().split('\n')
  assert.ok(lines.includes(line))
  assert.partialDeepStrictEqual(JSON.parse(lines[0]!), { kind: 'start' })
})
