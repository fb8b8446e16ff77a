/** Clients that have a certificate but no token, as Seata's have behind a TLS proxy. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { TestAccess } from '@settee/test-support/test-access'
import { openAdmission } from '@settee/boot'
import { freePort } from '@settee/databases/free-port'
import { createMemoryJournal } from '@settee/journal/internal'
import { systemClock } from '@settee/kit'
import { connectKv, startKvServer } from '@settee/kv'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createTx } from '@settee/tx'
import { createTxServer } from '@settee/tx/internal/server'
import { createCertificate } from '@settee/wire/internal/secure'
import { denied } from '../support/access-work.ts'

test('the coordinator and the key-value store know a client by its certificate', async (t) => {
  const stack = new AsyncDisposableStack()
  t.after(() => stack.disposeAsync())
  const dir = createTemporaryFolder(stack)
  const issuer = createCertificate('authority', { isAuthority: true })
  async function admissionOf(name: string) {
    const { cert, key } = createCertificate(name, { issuer, hosts: ['127.0.0.1'] })
    const files = Object.entries({ cert, key, ca: issuer.cert })
    for (const [kind, text] of files) writeFileSync(join(dir, name + kind), text)
    const flags = files.map(([kind]) => [`tls.${kind}`, join(dir, name + kind)])
    return (await openAdmission(Object.fromEntries(flags), systemClock)).admission
  }
  const { access } = new TestAccess({
    transactions: { '*': { begin: ['order'] } },
    keys: { '*': { read: ['order'], write: [] } },
  })
  const [admission, order, other] = await Promise.all(['node', 'order', 'other'].map(admissionOf))

  const options = { journal: createMemoryJournal(), port: 0, onFailed: assert.ifError }
  const coordinator = createTxServer({ ...options, admission: admission!, access: () => access })
  await coordinator.start()
  stack.defer(() => coordinator.stop())
  const [orderTx, otherTx] = [order!, other!].map((own) => {
    const tx = createTx({ applicationId: 'order', address: own.to(coordinator.address) })
    return stack.adopt(tx, () => tx.close())
  })
  await orderTx!.run({ name: 'pay' }, () => {})
  await assert.rejects(otherTx!.begin({ name: 'pay' }), { ...denied, message: /"other"/ })

  const members = { a: `127.0.0.1:${await freePort()}` }
  const node = { name: 'a', dir: join(dir, 'kv'), members, token: 'of-the-store' }
  await stack.use(await startKvServer({ ...node, admission, access })).ready
  const url = `raft://${members.a}`
  const kv = stack.use(await connectKv(url, { admission: order, timeoutMs: 60_000 }))
  assert.equal(await kv.get('a'), undefined)
  await assert.rejects(kv.put('a', 'b'), denied)
  await assert.rejects(kv.takeSnapshot(), denied)
  await assert.rejects(connectKv(url, { admission: other }), { code: 'SETTEE_RAFT_REFUSED' })
})
