import assert from 'node:assert/strict'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createManualClock } from '@settee/kit'
import { createFolder } from '../../test/support/config-folder.ts'
import { documentSource } from './document-source.ts'

test('a document stays within the folder and the hosts that the flags allow', async (t) => {
  const { dir, write } = createFolder(t)
  const pem = '-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n'
  for (const name of ['allowed/..data/a', 'allowed-not/a']) write(name, pem)
  symlinkSync('..data/a', join(dir, 'allowed/inside'))
  symlinkSync('../allowed-not/a', join(dir, 'allowed/outside'))
  const flags = { 'document-dir': join(dir, 'allowed'), 'document-hosts': '::', 'check-every': 0 }
  const read = async (listener: object) => {
    const listeners = { in: { address: 0, to: 'a', ...listener } }
    const text = JSON.stringify({ listeners, upstreams: { a: 1 } })
    return (await documentSource(text, flags, createManualClock()).read()).config.listeners[0]!
  }
  const tls = { cert: 'inside', key: '..data/a' }
  assert.equal((await read({ tls, filters: ['inside'], address: '[::]:0' })).tls!.key, pem)
  for (const path of ['outside', '../allowed-not/a', join(dir, 'allowed-not/a'), '../missing']) {
    await assert.rejects(read({ filters: [path] }), /outside of/)
    await assert.rejects(read({ tls: { ...tls, ca: path } }), /outside of/)
  }
  await assert.rejects(read({ filters: ['missing.ts'] }), /is not a file/)
  await assert.rejects(read({ tls: { ...tls, key: pem } }), /contains a private key/)
  await assert.rejects(read({ tls, address: '0.0.0.0:0' }), /--document-hosts 0\.0\.0\.0/)
})

test('a document writes access logs only to a stream, or into the folder for them', async (t) => {
  const { dir, write } = createFolder(t)
  write('logs/old.log', '')
  symlinkSync('../missing', join(dir, 'logs/link.log'))
  const read = async (accessLog: string, logDir = join(dir, 'logs')) => {
    const text = JSON.stringify({ accessLog, listeners: { in: { address: 0, respond: 404 } } })
    const flags = {
      'document-dir': dir,
      'document-log-dir': logDir,
      'document-hosts': '',
      'check-every': 0,
    }
    const { config } = await documentSource(text, flags, createManualClock()).read()
    return config.listeners[0]!.accessLogs![0]!.to
  }
  assert.equal(await read('stdout', ''), 'stdout')
  for (const name of ['old.log', 'new.log']) assert.equal(await read(name), join(dir, 'logs', name))
  await assert.rejects(read('a.log', ''), /no --document-log-dir/)
  for (const path of ['../a.log', join(dir, 'a.log'), 'below/a.log', 'filter.mjs'])
    await assert.rejects(read(path), /directly in/)
  await assert.rejects(read('link.log'), /names a link/)
})
