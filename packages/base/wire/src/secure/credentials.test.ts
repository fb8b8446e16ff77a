import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test, type TestContext } from 'node:test'
import { connect } from 'node:tls'
import { systemClock } from '@settee/kit'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createCertificate, type Certificate, type CertificateOptions } from './certificate.ts'
import { Credentials } from './credentials.ts'
import { StrictAdmission } from './strict-admission.ts'

type Contents = Record<'cert' | 'key' | 'ca', string | Buffer>

const root = createCertificate('root', { isAuthority: true })
const other = createCertificate('other', { isAuthority: true })

function issue(issuer: Certificate, options: CertificateOptions = {}) {
  const { cert, key } = createCertificate('shop', { issuer, hosts: ['127.0.0.1'], ...options })
  return { cert, key, ca: issuer.cert }
}

async function open(t: TestContext, contents: Contents) {
  const dir = createTemporaryFolder(t)
  const files = { cert: join(dir, 'cert'), key: join(dir, 'key'), ca: join(dir, 'ca') }
  const write = (next: Contents): void => {
    for (const name of ['cert', 'key', 'ca'] as const) writeFileSync(files[name], next[name])
  }
  write(contents)
  const admission = new StrictAdmission({
    credentials: await Credentials.read(files),
    name: '',
    plaintext: '',
    listenersWithSecret: [],
    maxConnections: 100,
    maxConnectsPerSecond: 1000,
    maxFailuresPerMinute: 100,
    handshakeLimitMs: 60_000,
    clock: systemClock,
  })
  return {
    admission,
    write,
    async listen(this: void, name = 'rpc'): Promise<number> {
      const server = createServer((socket) => socket.end('served'))
      admission.guard(server, name, '127.0.0.1')
      t.after(() => void server.close())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      return (server.address() as AddressInfo).port
    },
    isServed: (port: number): Promise<boolean> =>
      text(admission.connect({ host: '127.0.0.1', port })).then(Boolean, () => false),
  }
}

test('certificates and keys work however they were saved or joined', async (t) => {
  const own = issue(root)
  const derOf = (pem: string) => new X509Certificate(pem).raw
  const derKey = createPrivateKey(own.key).export({ type: 'sec1', format: 'der' })
  const gbkComment = Buffer.from('23d6a4cae90a', 'hex')
  const savings: Partial<Contents>[] = [
    { ca: other.cert.trimEnd() + root.cert },
    { ca: `\ufeff${other.cert}\ufeff${root.cert}`.replaceAll('\n', '\r') },
    { ca: root.cert.replaceAll('\n', ' '), key: own.key.replaceAll('\n', '\\n') },
    { ca: Buffer.concat([gbkComment, Buffer.from(root.cert.replaceAll(/^/gm, '  '))]) },
    { ca: Buffer.concat([other.cert, root.cert].map(derOf)), cert: derOf(own.cert), key: derKey },
  ]
  for (const saving of savings) {
    const { listen, isServed } = await open(t, { ...own, ...saving })
    assert.ok(await isServed(await listen()))
  }
})

test('a file that cannot work is refused with its cause', async (t) => {
  const own = issue(root)
  const encrypt = (type: 'pkcs8' | 'sec1') =>
    createPrivateKey(own.key).export({
      type,
      format: 'pem',
      cipher: 'aes-128-cbc',
      passphrase: 'p',
    })
  const utf16 = Buffer.from(`\ufeff${other.cert}`, 'utf16le')
  const cases: [Partial<Contents>, RegExp][] = [
    [{ key: encrypt('pkcs8') }, /the key is encrypted/],
    [{ key: encrypt('sec1') }, /the key is encrypted/],
    [{ key: own.cert }, /holds no private key/],
    [{ cert: Buffer.from('30820004020103ff', 'hex') }, /openssl pkcs12/],
    [{ ca: root.cert + other.cert.slice(0, 100) }, /not a complete PEM file/],
    [{ ca: Buffer.concat([Buffer.from(root.cert), utf16]) }, /save it as UTF-8/],
    [{ ca: other.cert + root.cert.replaceAll(/^/gm, '# ') }, /none of the authorities/],
  ]
  for (const [change, message] of cases)
    await assert.rejects(open(t, { ...own, ...change }), {
      code: 'SETTEE_WIRE_BAD_OPTION',
      message,
    })
})

test('an intermediate authority alone is trusted, and its siblings are not', async (t) => {
  const openUnder = (issuer: Certificate, ca: Certificate) => {
    const { cert, key } = issue(issuer)
    return open(t, { cert: cert + issuer.cert + root.cert, key, ca: ca.cert })
  }
  const ours = createCertificate('ours', { isAuthority: true, issuer: root })
  const theirs = createCertificate('theirs', { isAuthority: true, issuer: root })
  const [member, sibling] = [await openUnder(ours, ours), await openUnder(theirs, root)]
  const [memberPort, siblingPort] = [await member.listen(), await sibling.listen()]
  assert.ok(await member.isServed(memberPort))
  assert.ok(await sibling.isServed(siblingPort))
  assert.ok(!(await sibling.isServed(memberPort)))
  assert.ok(!(await member.isServed(siblingPort)))
})

test('an intermediate authority that has expired, or is for servers only, admits no client', async (t) => {
  const own = issue(root)
  for (const options of [{ expiresAt: 1000 }, { role: 'server' }, {}] as const) {
    const issuer = createCertificate('branch', { isAuthority: true, issuer: other, ...options })
    const server = await open(t, { ...own, ca: root.cert + issuer.cert })
    const client = connect({
      host: '127.0.0.1',
      port: await server.listen(),
      ...issue(issuer),
      ca: root.cert,
    })
    assert.equal(await text(client).then(Boolean, () => false), Object.keys(options).length === 0)
  }
})

test('renewed files are refused if they fail in a role that the process has', async (t) => {
  const cases = [
    { listener: 'http', dials: false, role: 'server', isTaken: true },
    { listener: 'http', dials: false, role: 'client', isTaken: false },
    { listener: 'http', dials: true, role: 'server', isTaken: false },
    { listener: 'cluster', dials: false, role: 'server', isTaken: false },
    { listener: 'raft', dials: false, role: 'server', isTaken: false },
  ] as const
  for (const { listener, dials, role, isTaken } of cases) {
    const { admission, write, listen, isServed } = await open(t, issue(root))
    const port = await listen(listener)
    if (dials) assert.ok(await isServed(port))
    write(issue(root, { role }))
    const message = role === 'server' ? /TLS client.*clientAuth/ : /TLS server.*serverAuth/
    if (isTaken) {
      const warnings: string[] = []
      assert.ok(await admission.renew((problem) => warnings.push(problem)))
      assert.match(warnings.join(), message)
      continue
    }
    await assert.rejects(admission.renew(), { code: 'SETTEE_WIRE_BAD_OPTION', message })
    assert.ok(await isServed(port))
    write(issue(root))
    assert.ok(await admission.renew(assert.fail))
  }
})

test('a certificate that has never worked in a role can be renewed', async (t) => {
  const { admission, write, listen } = await open(t, issue(root, { role: 'server' }))
  await listen('cluster')
  write(issue(root, { role: 'server' }))
  assert.ok(await admission.renew())
})
