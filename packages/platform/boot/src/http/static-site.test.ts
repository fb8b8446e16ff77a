import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { untilExit } from '@settee/test-support/owner'
import { openStaticSite } from './static-site.ts'
import { ask } from '../../test/support/http-client.ts'
import { createTestServer, type TestServer } from '../../test/support/http/server.ts'

const script = 'console.log("settee")\n'.repeat(100)

describe('the files of the console', () => {
  let folder: string
  let server: TestServer

  before(async () => {
    folder = createTemporaryFolder(untilExit)
    const site = join(folder, 'site')
    await mkdir(join(site, 'assets'), { recursive: true })
    await writeFile(join(folder, 'secret.json'), '"do not serve"')
    await writeFile(join(site, 'index.html'), '<!doctype html>')
    await writeFile(
      join(site, 'inline.html'),
      '<script>alert(1)</script><script src="a.js"></script>',
    )
    await writeFile(join(site, 'sources.sha256'), 'of no use to a browser')
    await writeFile(join(site, 'assets', 'index-4f2a.js'), script)
    await writeFile(join(site, 'assets', 'index-4f2a.js.br'), brotliCompressSync(script))
    server = createTestServer({ site: openStaticSite(site) })
    await server.start()
  })
  after(async () => {
    await server.stop()
  })

  test('the page is revalidated each time, and hashed files are cached forever', async () => {
    const page = await ask(server.url, '/')
    assert.equal(page.text, '<!doctype html>')
    assert.equal(page.headers['content-type'], 'text/html; charset=utf-8')
    assert.equal(page.headers['cache-control'], 'no-cache')
    assert.equal((await ask(server.url, '/index.html?v=1')).text, page.text)
    const asset = await ask(server.url, '/assets/index-4f2a.js')
    assert.equal(asset.text, script)
    assert.equal(asset.headers['content-type'], 'text/javascript; charset=utf-8')
    assert.equal(asset.headers['cache-control'], 'public, max-age=31536000, immutable')
    assert.equal(asset.headers['x-content-type-options'], 'nosniff')
  })

  test('a page may run its own inline scripts, by their hashes', async () => {
    const policyOf = async (path: string): Promise<string> =>
      String((await ask(server.url, path)).headers['content-security-policy'])
    const scripts = "script-src 'self' 'sha256-bhHHL3z2vDgxUt0W3dWQOrprscmda2Y5pLsLg4GF+pI='"
    assert.equal(await policyOf('/inline.html'), `${await policyOf('/')}; ${scripts}`)
  })

  test('clients that accept Brotli get the compressed file', async () => {
    const path = '/assets/index-4f2a.js'
    for (const coding of ['br', 'gzip, deflate, br, zstd', 'br;q=0.5', 'gzip;q=1.0, BR ; q=1']) {
      const answer = await ask(server.url, path, { headers: { 'accept-encoding': coding } })
      assert.equal(answer.headers['content-encoding'], 'br', coding)
      assert.equal(brotliDecompressSync(answer.bytes).toString(), script)
      assert.equal(answer.headers.vary, 'accept-encoding')
    }
    for (const coding of ['', 'gzip', 'br;q=0', 'br;q=0.000, gzip', 'bro', 'x-br']) {
      const answer = await ask(server.url, path, { headers: { 'accept-encoding': coding } })
      assert.equal(answer.headers['content-encoding'], undefined, coding)
      assert.equal(answer.text, script)
    }
  })

  test('HEAD has the length of what GET would send', async () => {
    const answer = await ask(server.url, '/assets/index-4f2a.js', { method: 'HEAD' })
    assert.equal(answer.headers['content-length'], String(script.length))
    assert.equal(answer.text, '')
  })

  test('no path reaches a file outside of the site', async () => {
    for (const path of [
      '/../secret.json',
      '/assets/../../secret.json',
      '/%2e%2e/secret.json',
      '/..%2fsecret.json',
      '/assets/..%2f..%2fsecret.json',
      '/..\\secret.json',
      '/./../secret.json',
      `/${join(tmpdir(), 'secret.json')}`,
      '/secret.json',
      '/sources.sha256',
      '/assets',
      '/assets/',
      '/__proto__',
      '/constructor',
      '/index.html%00.js',
    ]) {
      const answer = await ask(server.url, path)
      assert.equal(answer.status, 404, path)
      assert.doesNotMatch(answer.text, /do not serve/)
    }
  })
})
