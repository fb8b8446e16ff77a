/** Tests `settee kv` with a node in its own process. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import { connectKv } from '@settee/kv'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { start, startSettee } from './process.ts'

test('a node serves the commands, stops on SIGTERM, and refuses other split keys', async (t) => {
  const [dir, url] = [createTemporaryFolder(t), `raft://a=127.0.0.1:${await freePort()}`]
  const token = 'token-of-the-store'
  const env = { SETTEE_KV_URL: url, SETTEE_KV_NAME: 'a', SETTEE_DATA: dir, SETTEE_TOKEN: token }
  const node = startSettee(['kv', 'serve', '--kv.split-keys=m'], { env })
  t.after(async () => {
    node.child.kill('SIGKILL')
    await node.ended
  })
  await node.waitFor(/is ready/)
  await using store = await connectKv(url, { token })
  await store.put('text\u001b[2J\n', 'a\u001b[31m')
  await store.put('bytes', Uint8Array.of(255, 0, 1))
  const fencingToken = await store.acquireLock('close-day', 'ada', 600_000)
  const files = createTemporaryFolder(t)
  writeFileSync(join(files, 'right'), `${token}\r\n`)
  writeFileSync(join(files, 'wrong'), 'another-token\n')
  const withFile = (name: string): string => `--token= --token-file=${join(files, name)}`

  const expected = {
    'put flags/a on': /^Stored "flags\/a" at revision 2/,
    'put flags/b': /either a VALUE or --stdin/,
    list: /bytes +3 [^]*flags\/a +2 [^]*"text\\u001b\[2J\\n" +6 /,
    'list --limit=1': /bytes .*\n\nThere are more/,
    'show bytes --json': /"value": "\/wAB",\s+"encoding": "base64"/,
    'show text\u001b[2J\n': /\n {2}a\\u001b\[31m\n$/,
    'show none': /^settee: there is no key "none"/,
    show: /^settee: usage: settee kv show KEY/,
    'delete flags/ --prefix': /add --yes/,
    'delete flags/ --prefix --yes': /^Deleted 1 key\./,
    locks: new RegExp(`close-day +ada +${fencingToken} +0`),
    status: /1 +m +a +1 [^]* a +127\S+ +voter +yes +0\n$/,
    'serve --kv.name=x': /no entry "x"; add it, or set --kv\.name to one of a\n/,
    [`serve --data=${dir}/second`]: /is in use by .* port in this node's Raft address\n/,
    [`backup ${dir}/backup --kv.url=raft://127.0.0.1:${await freePort()} --timeout=100ms`]:
      /--from-folder DIR/,
    snapshot: /^Took 2 snapshots/,
    'list --token=wrong': /same --token/,
    [`locks ${withFile('right')}`]: /close-day/,
    [`backup ${join(files, 'backup')} ${withFile('right')}`]: /Saved 2 keys/,
    [`list ${withFile('wrong')}`]: /same --token/,
    [`list ${withFile('missing')}`]: /--token-file: .*missing/,
    [`list --token-file=${join(files, 'right')}`]: /--token .* and --token-file .* are both set/,
  }
  const script = join(import.meta.dirname, 'support', 'commands-process.ts')
  const lines = Object.keys(expected).map((line) => `kv ${line}`)
  const { stdout } = await start(
    process.execPath,
    ['--conditions=@settee/source', script, ...lines],
    { env },
  ).ended
  const outputs = JSON.parse(stdout) as string[]
  for (const [at, pattern] of Object.values(expected).entries()) assert.match(outputs[at]!, pattern)
  assert.ok(!outputs.join().includes('\u001b'))

  node.child.kill('SIGTERM')
  assert.equal((await node.ended).code, 0)
  const otherMembers = `--kv.url=${url},b=127.0.0.1:${await freePort()}`
  const refused = await startSettee(['kv', 'serve', '--kv.split-keys=n', otherMembers], { env })
    .ended
  assert.match(refused.stderr, /members in --kv\.url \(a, b\) has no effect.* settee kv add-member/)
  assert.equal(refused.code, 1)
  assert.match(refused.stderr, /without --kv\.split-keys/)
})
