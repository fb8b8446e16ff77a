/**
 * Runs cron and PostgreSQL bindings with the SDKs for Python and Node, and exchanges encrypted files
 * between those SDKs and Dapr's own implementation of the format.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startPostgres } from '@settee/databases/postgres'
import type { Report } from '@settee/interop/report'
import { createFolder, startControlPlane, startPeer, type Peer } from './processes.ts'
import { installSdks } from './sdks.ts'

const goKit = join(import.meta.dirname, '../../target/runtime/go-kit')
const segmentBytes = 65_536

/** The key, its algorithm, the cipher and the size of the plaintext. */
const files = [
  ['aes', 'A256KW', 'AES-GCM', 1],
  ['aes', 'AES', 'CHACHA20-POLY1305', segmentBytes],
  ['rsa.pem', 'RSA', 'AES-GCM', segmentBytes + 1],
  ['rsa.pem', 'RSA-OAEP-256', 'CHACHA20-POLY1305', 2 * segmentBytes],
  ['aes', 'AES', 'AES-GCM', 12_000_000],
] as const

export async function build(): Promise<void> {
  const cwd = join(import.meta.dirname, 'go-kit')
  execFileSync('go', ['build', '-buildvcs=false', '-o', goKit, '.'], { cwd })
  await installSdks()
}

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const database = await startPostgres()
  stack.defer(() => database.stop())
  const folder = createFolder(stack)
  const flags = [`--resources-path=${writeComponents(folder, database.url)}`]
  const url = await startControlPlane(stack)
  report.peer('github.com/dapr/kit', '0.17.0')
  for (const sdk of await installSdks()) {
    if (!['python', 'node-http', 'node-grpc'].includes(sdk.appId)) continue
    const peer = await startPeer(stack, url, { ...sdk, appId: `${sdk.appId}-bindings` }, flags)
    const group = report.group(peer.appId)
    await group.check('receives the events of a cron binding', () => peer.waitFor('tick', ''))
    await group.check('queries PostgreSQL with parameters', async () => {
      const sql = 'SELECT $1::bigint::text, $2::text, $3::bytea, NULL'
      const params = String.raw`[9007199254740993, "茶", "\\x00ff"]`
      const rows = await peer.run('query', { sql, params })
      assert.equal(rows, '[["9007199254740993","茶","AP8=",null]]')
    })
    // The SDK for Node has cryptography only over gRPC.
    if (sdk.appProtocol !== 'grpc') continue
    for (const file of files)
      await group.check(`exchanges a file with Dapr: ${file.join(', ')}`, () =>
        exchangeFile(peer, folder, file),
      )
  }
}

/** Also writes the keys. Returns the path of the components' file. */
function writeComponents(folder: string, connectionString: string): string {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 })
  writeFileSync(join(folder, 'rsa.pem'), privateKey.export({ type: 'pkcs8', format: 'pem' }))
  writeFileSync(join(folder, 'aes'), randomBytes(32))
  const documents = [
    ['tick', 'bindings.cron', 'schedule', '* * * * * *'],
    ['db', 'bindings.postgresql', 'connectionString', connectionString],
    ['keys', 'crypto.dapr.localstorage', 'path', folder],
  ].map(([name, type, key, value]) =>
    JSON.stringify({
      apiVersion: 'dapr.io/v1alpha1',
      kind: 'Component',
      metadata: { name },
      spec: { type, version: 'v1', metadata: [{ name: key, value }] },
    }),
  )
  const path = join(folder, 'components.yaml')
  writeFileSync(path, documents.join('\n---\n'))
  return path
}

async function exchangeFile(
  peer: Peer,
  folder: string,
  [key, algorithm, cipher, sizeBytes]: (typeof files)[number],
): Promise<void> {
  const runKit = (input: Buffer, ...words: string[]): Buffer =>
    execFileSync(goKit, words, { input, maxBuffer: Infinity })
  const [from, to] = [join(folder, 'from'), join(folder, 'to')]
  const plaintext = randomBytes(sizeBytes)
  writeFileSync(from, plaintext)
  await peer.run('encrypt', { from, to, key, algorithm, cipher })
  const ours = readFileSync(to)
  assert.ok(runKit(ours, 'decrypt', folder).equals(plaintext), 'Dapr reads what Settee wrote')
  const theirs = runKit(plaintext, 'encrypt', folder, key, algorithm, cipher)
  assert.equal(ours.length, theirs.length)
  writeFileSync(from, theirs)
  await peer.run('decrypt', { from, to })
  assert.ok(readFileSync(to).equals(plaintext), 'Settee reads what Dapr wrote')
}
