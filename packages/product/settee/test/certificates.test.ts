/** Tests the scripts in deploy/ that create and renew certificates. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'

const deploy = join(import.meta.dirname, '../../../../deploy')

function createFolder(t: TestContext) {
  const dir = createTemporaryFolder(t)
  const run = (script: string, ...words: string[]) =>
    spawnSync('sh', [join(deploy, script), dir, ...words], { encoding: 'utf8' })
  const read = (file: string) => readFileSync(join(dir, file), 'utf8')
  const verify = (file: string) =>
    spawnSync('openssl', ['verify', '-x509_strict', '-CAfile', 'node/ca.crt', file], {
      cwd: dir,
      encoding: 'utf8',
    }).stdout
  assert.equal(run('secrets.sh', '*.a.example', '10.0.0.7').status, 0)
  return { path: dir, run, read, verify }
}

test('certificates pass a strict check, and contain the host names of the nodes', (t) => {
  const folder = createFolder(t)
  assert.equal(folder.run('certificates.sh', 'service', 'order').status, 0)
  for (const file of ['node/tls.crt', 'services/order.crt']) {
    assert.equal(folder.verify(file), `${file}: OK\n`)
    assert.ok(new X509Certificate(folder.read(file)).checkHost('member'))
  }
  const node = new X509Certificate(folder.read('node/tls.crt'))
  assert.ok(node.checkHost('b.a.example') && node.checkIP('10.0.0.7'))
})

test('a renewal keeps the authority and the secrets, and without ca.key changes nothing', (t) => {
  const folder = createFolder(t)
  const kept = () => ['node/ca.crt', 'secrets.env'].map(folder.read)
  const [before, first] = [kept(), folder.read('node/tls.crt')]
  assert.equal(folder.run('secrets.sh', 'a.example').status, 0)
  const second = folder.read('node/tls.crt')
  assert.notEqual(second, first)
  rmSync(join(folder.path, 'ca.key'))
  const { status, stderr } = folder.run('secrets.sh', 'a.example')
  assert.equal(status, 1)
  assert.match(stderr, /ca\.key is missing/)
  assert.deepEqual([kept(), folder.read('node/tls.crt')], [before, second])
})

test('an authority whose key is lost is replaced, and all certificates are valid at each step', (t) => {
  const folder = createFolder(t)
  const former = folder.read('node/ca.crt')
  folder.run('certificates.sh', 'service', 'order')
  rmSync(join(folder.path, 'ca.key'))
  for (const [words, status] of [
    ['switch-authority', 1],
    ['add-authority', 0],
    ['drop-authority', 1],
    ['switch-authority', 0],
    ['nodes a.example', 0],
    ['drop-authority', 1],
    ['service order', 0],
    ['drop-authority', 0],
  ] as const) {
    assert.equal(folder.run('certificates.sh', ...words.split(' ')).status, status, words)
    for (const file of ['node/tls.crt', 'services/order.crt']) {
      assert.equal(folder.verify(file), `${file}: OK\n`, words)
    }
  }
  assert.ok(!folder.read('node/ca.crt').includes(former))
})
