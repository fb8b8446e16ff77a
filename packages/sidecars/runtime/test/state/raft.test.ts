import assert from 'node:assert/strict'
import type { TcpNetConnectOpts } from 'node:net'
import { test } from 'node:test'
import { createApp } from '@settee/boot'
import { freePort } from '@settee/databases/free-port'
import { startKvServer } from '@settee/kv'
import { sequences, stateStore } from '@settee/state'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { Admission } from '@settee/wire/internal'
import { startEnvironment } from '../support/runtime.ts'
import { testConformance } from '../support/state-conformance.ts'

/** A client learns the node's own address from the store, so a URL cannot keep it on a relay. */
function admitThrough(port: number): Admission {
  return new (class extends Admission {
    override connect(options: TcpNetConnectOpts) {
      return super.connect({ ...options, port })
    }
  })()
}

test('the key-value store', async (t) => {
  const environment = await startEnvironment(t)
  const [dir, port] = [createTemporaryFolder(t), await freePort()]
  const [address, token] = [`127.0.0.1:${port}`, 'a+b&c=d/0123456789']
  const url = `raft://${address}?token=${encodeURIComponent(token)}`
  const options = { name: 'a', dir, members: { a: address }, token, splitKeys: ['c', 'split||m'] }
  let server = await startKvServer(options)
  t.after(async () => {
    await server.close()
  })
  await server.ready
  const { context: ctx } = await environment.startApp(createApp({ name: 'shop' }))

  await t.test('conforms', (child) =>
    testConformance(child, environment, {
      type: 'raft',
      metadata: { url: `raft://${address}`, token },
      port,
      // Stores with equal options share a connection.
      reach: (context, otherPort) => [
        { ...context, admission: admitThrough(otherPort) },
        { url, timeoutMs: 60_000 + otherPort },
      ],
    }),
  )

  await t.test('the ETag "0" does not match a missing key', async () => {
    await assert.rejects(stateStore(ctx, { url }).set('missing', 1, { etag: '0' }), {
      code: 'SETTEE_STATE_ETAG_MISMATCH',
    })
  })

  await t.test('keys of two ranges are refused, with the remedy', async () => {
    await assert.rejects(stateStore(ctx, { url, keyPrefix: 'split' }).getMany(['a', 'z']), {
      code: 'SETTEE_STATE_BAD_OPTION',
      message: /key prefix/,
    })
  })

  await t.test('a wrong token is refused, and is not in the message', async () => {
    const store = stateStore(ctx, { url: `raft://${address}?token=hunter2` })
    await assert.rejects(store.get('k'), {
      code: 'SETTEE_STATE_UNAVAILABLE',
      message: /^(?!.*hunter2)/,
    })
  })

  await t.test(
    'ETags and sequences grow across a recovery, and another store is refused',
    async () => {
      const store = stateStore(ctx, { url })
      const ids = sequences(ctx, { url })
      const [etag, id] = [await store.set('kept', 1), await ids.next('orders')]
      const recoverCluster = server.node.clusterId
      await server.close()
      server = await startKvServer({ ...options, dir: createTemporaryFolder(t) })
      await server.ready
      await assert.rejects(ids.next('orders'), {
        code: 'SETTEE_STATE_UNAVAILABLE',
        message: /belongs to/,
      })
      await server.close()
      server = await startKvServer({ ...options, recoverCluster })
      await assert.rejects(store.set('kept', 2, { etag }), { code: 'SETTEE_STATE_ETAG_MISMATCH' })
      await store.set('kept', 2, { etag: (await store.get('kept'))!.etag })
      assert.ok((await ids.next('orders')) > id + 10n ** 12n)
    },
  )

  await t.test(
    'a store that was down at first use works once it runs; a full one refuses',
    async () => {
      await server.close()
      const store = stateStore(ctx, { url, timeoutMs: 500 })
      await assert.rejects(store.set('late', 1), { code: 'SETTEE_STATE_UNAVAILABLE' })
      server = await startKvServer({ ...options, limits: { maxRangeBytes: 1 } })
      await until(() => server.status()[1]?.limits?.maxRangeBytes === 1)
      await until(() =>
        store.get('late').then(
          () => true,
          () => false,
        ),
      )
      await assert.rejects(stateStore(ctx, { url }).set('late', 1), { code: 'SETTEE_STATE_FULL' })
    },
  )
})
