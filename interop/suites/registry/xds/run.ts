/** Envoy and proxyless gRPC follow real providers, with the bootstraps of the guide. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { eventually, type CheckGroup, type Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import type { RpcServer } from '@settee/rpc'
import { createCertificate } from '@settee/wire/internal/secure'
import { createOwnListener } from './bootstraps.ts'
import { startEnvoy, versions, type Envoy } from './clients.ts'
import { callThroughEnvoy, startFixture, startProxyless } from './fixture.ts'
import type { Caller, Fixture } from './fixture.ts'

const stockService = 'shop.Stock:1.0@DEFAULT'

export async function runTestSet(report: Report, { all, short }: TestSetOptions): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const fixture = await startFixture(stack)
  const { access } = fixture
  const envoy = await startEnvoy(stack, access, createOwnListener())
  const callers = [await startProxyless(fixture, 'grpc-js-xds', access)]
  if (all) callers.push(await startProxyless(fixture, 'grpcio', access))
  callers.push(callThroughEnvoy(fixture, await envoy.portOf('settee')))
  for (const { kind } of callers) report.peer(kind, versions[kind as keyof typeof versions])
  const group = report.group(`xDS with ${callers.map(({ kind }) => kind).join(', ')}`)
  await checkChanges(group, fixture, callers, envoy)
  await checkEnvoy(report.group('xDS with Envoy'), fixture, envoy)
  await group.check('odd names and endpoints are not rejected', () => checkOdd(fixture, callers))
  await group.check('no client has rejected anything', async () => {
    assert.doesNotMatch(JSON.stringify(await fixture.api('/system/incidents')), /xdsRejected/)
    assert.doesNotMatch(envoy.readLog(), /rejected|deprecated|timed out/i)
  })
  if (short) return
  await group.check('no call fails during a restart of the control plane', () =>
    withoutFailures(callers, async () => {
      await fixture.node.kill()
      await fixture.node.start()
      await fixture.provide('after the restart')
      await reach(callers, 'after the restart')
    }),
  )
  await report.group('xDS with Envoy').check('a NACK is an incident', () => checkNack(fixture))
  if (all) await report.group('xDS with Envoy, grpcio').check('TLS', checkTls)
}

/** Waits until each caller has reached the provider. */
async function reach(callers: readonly Caller[], provider: string, name?: string): Promise<void> {
  for (const caller of callers) {
    let answer = ''
    const isReached = async () => (answer = await caller.call(name)) === provider
    await eventually(provider, isReached, 30_000).catch(() =>
      assert.fail(`${caller.kind} did not reach "${provider}"; the last answer was: ${answer}`),
    )
  }
}

/** Waits until the provider gets between `min` and `max` of 50 calls of each caller. */
async function reachShare(callers: readonly Caller[], provider: string, min: number, max: number) {
  for (const caller of callers) {
    let answers: string[] = []
    await eventually('the share', async () => {
      answers = await Promise.all(Array.from({ length: 50 }, () => caller.call()))
      const count = answers.filter((answer) => answer === provider).length
      return count >= min && count <= max
    }).catch(() =>
      assert.fail(`"${provider}" has the wrong share of ${caller.kind}: ${answers.join()}`),
    )
  }
}

/** Calls continuously while `change` runs. */
async function withoutFailures(callers: readonly Caller[], change: () => Promise<void>) {
  const load = { isRunning: true, callCount: 0, failures: [] as string[] }
  const loops = [...callers, ...callers].map(async (caller) => {
    for (; load.isRunning && load.callCount < 200_000; load.callCount++) {
      const answer = await caller.call()
      if (answer.startsWith('failed')) load.failures.push(`${caller.kind} ${answer}`)
    }
  })
  const changed = change().finally(() => (load.isRunning = false))
  await Promise.allSettled([changed, ...loops])
  assert.deepEqual(load.failures.slice(0, 3), [])
  await changed
  return `${load.callCount} calls`
}

/**
 * An idle provider closes its port 100 ms after it has unregistered. On a busy machine Envoy may
 * take longer to learn of it, so this keeps a call running until it has.
 */
async function stopWhenUnlisted(
  fixture: Fixture,
  envoy: Envoy,
  provider: RpcServer,
): Promise<void> {
  const throughEnvoy = callThroughEnvoy(fixture, await envoy.portOf('settee'))
  const release = await fixture.hold(provider)
  const stopped = provider.stop()
  const port = `"port_value":${provider.address.split(':')[1]}}`
  const isUnlisted = async () =>
    !JSON.stringify(await envoy.admin('/clusters?format=json')).includes(port)
  try {
    await eventually('the removal', isUnlisted)
    // The admin API shows what the main thread knows. The worker thread applies it before this call.
    assert.doesNotMatch(await throughEnvoy.call(), /^failed/)
  } finally {
    await release()
  }
  await stopped
}

async function checkChanges(
  group: CheckGroup,
  fixture: Fixture,
  callers: Caller[],
  envoy: Envoy,
): Promise<void> {
  const early = await Promise.all(callers.map((caller) => caller.call()))
  let provider = await fixture.provide('first')
  await group.check('a client that starts before its provider recovers', async () => {
    for (const answer of early) assert.match(answer, /^failed/)
    await reach(callers, 'first')
    // grpc-js takes the version in a short name for an invalid port.
    for (const caller of callers)
      await reach(
        [caller],
        'first',
        caller.kind === 'grpc-js-xds' ? stockService : 'shop.Stock:1.0',
      )
  })
  await group.check('no call fails while the provider moves', () =>
    withoutFailures(callers, async () => {
      for (const zone of ['a', 'b']) {
        const previous = provider
        provider = await fixture.provide(`moved from ${previous.address}`, { zone })
        await reach(callers, `moved from ${previous.address}`)
        await stopWhenUnlisted(fixture, envoy, previous)
      }
    }),
  )
  const added = await fixture.provide('added', { zone: 'b', weight: 900 })
  const instance = { application: 'stock', address: added.address }
  await group.check('an added provider gets the share of its weight', () =>
    reachShare(callers, 'added', 42, 48),
  )
  await group.check('no call fails while a weight changes', () =>
    withoutFailures(callers, async () => {
      await fixture.api('/registry/set-weight', { ...instance, weight: 10 })
      await reachShare(callers, 'added', 2, 8)
    }),
  )
  await group.check('no call fails while a provider is drained and undrained', () =>
    withoutFailures(callers, async () => {
      const drained = { ...instance, address: provider.address }
      await fixture.api('/registry/drain', drained)
      await reachShare(callers, 'added', 50, 50)
      await fixture.api('/registry/undrain', drained)
      await reachShare(callers, 'added', 2, 8)
    }),
  )
  await group.check('no call fails while a stopping provider is still listed', async () => {
    await using stack = new AsyncDisposableStack()
    const release = await fixture.hold(provider)
    await fixture.api('/registry/pause', {})
    const stopped = provider.stop()
    stack.defer(async () => {
      await Promise.all([release(), stopped])
    })
    stack.defer(async () => {
      await fixture.api('/registry/resume', {})
    })
    return await withoutFailures(callers, () => reachShare(callers, 'added', 50, 50))
  })
}

async function checkEnvoy(group: CheckGroup, fixture: Fixture, envoy: Envoy): Promise<void> {
  await group.check('an own listener uses a generated cluster', async () => {
    const port = await envoy.portOf('stock')
    const call = () => callThroughEnvoy(fixture, port).call('anything')
    await eventually('a call', async () => (await call()) === 'added')
  })
  await group.check('HTTP/1.1 is routed by Host, from the first request to the last', async () => {
    const server = createServer((request, response) => response.end(request.httpVersion))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    fixture.stack.defer(() => server.close().closeAllConnections())
    const port = await envoy.portOf('settee')
    const answers = new Set<string>()
    const sees = (answer: string) =>
      eventually(answer, async () => {
        const request = get({ host: '127.0.0.1', port, headers: { host: 'catalog' } })
        const [response] = (await once(request, 'response')) as [IncomingMessage]
        const current = `${response.statusCode} ${(await text(response)).trim()}`
        return answers.add(current) && current === answer
      })
    const unknown = '503 the Host header names no service with a provider'
    await sees(unknown)
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const publication = fixture.registry.publish('catalog', url)
    await sees('200 1.1')
    // A route before its cluster and endpoints would have given another error.
    assert.deepEqual([...answers], [unknown, '200 1.1'])
    await publication.withdraw()
    await sees(unknown)
  })
}

/** Only the real provider's address has a weight, so no client connects to any other. */
async function checkOdd(fixture: Fixture, callers: readonly Caller[]): Promise<void> {
  const { address } = await fixture.provide('odd')
  const urls = [
    `${address}?weight=999999999&名=值&=&a=%00`,
    `grpc://${address}/again`,
    `${address}?weight=5`,
    'localhost:1',
    'no address',
    '127.0.0.1:0',
    '127.0.0.1:1?weight=0',
  ]
  const names = ['*', 'a*b*', 'a:b@c', '库存', 'a b\n', 'a~b', '..', 'xdstp://a', 'Odd', 'odd']
  const publications = names.flatMap((name) =>
    urls.map((url) => fixture.registry.publish(name, url)),
  )
  await Promise.all(publications.map(({ acknowledged }) => acknowledged))
  for (const name of ['Odd', 'odd', 'DEFAULT_GROUP~a~b']) await reach(callers, 'odd', name)
}

/** Envoy rejects the generated listener, because the control plane already has its port. */
async function checkNack(fixture: Fixture): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const port = fixture.node.xds.split(':')[1]!
  await startEnvoy(
    stack,
    fixture.access,
    `node: { metadata: { settee: { listen: '127.0.0.1:${port}' } } }`,
  )
  await eventually('the incident', async () =>
    /rejected an update of LDS.*Address already in use/.test(
      JSON.stringify(await fixture.api('/system/incidents')),
    ),
  )
}

async function checkTls(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const tlsDir = stack.use(mkdtempDisposableSync(join(tmpdir(), 'settee-xds-'))).path
  const issuer = createCertificate('ca', { isAuthority: true })
  writeFileSync(join(tlsDir, 'ca.crt'), issuer.cert)
  for (const name of ['settee', 'edge']) {
    const { cert, key } = createCertificate(name, { issuer, hosts: [name, '127.0.0.1'] })
    writeFileSync(join(tlsDir, `${name}.crt`), cert)
    writeFileSync(join(tlsDir, `${name}.key`), key)
  }
  const fixture = await startFixture(stack, [
    `--tls.ca=${tlsDir}/ca.crt`,
    `--tls.cert=${tlsDir}/settee.crt`,
    `--tls.key=${tlsDir}/settee.key`,
    '--allow-plaintext=registry=127.0.0.1',
  ])
  await fixture.provide('secure')
  const access = { ...fixture.access, tlsDir }
  const envoy = await startEnvoy(stack, access)
  const throughEnvoy = callThroughEnvoy(fixture, await envoy.portOf('settee'))
  await reach([throughEnvoy, await startProxyless(fixture, 'grpcio', access)], 'secure')
  const plaintext = await startProxyless(fixture, 'grpcio', fixture.access)
  assert.match(await plaintext.call(), /^failed/)
}
