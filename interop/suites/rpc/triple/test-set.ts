/** `tri://` in both directions, with unmodified Dubbo and SOFARPC. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { quickStart, buildJava, startJava, type JavaBuild } from '@settee/interop/java'
import type { Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import { createRpcClient, createRpcServer } from '../../../../packages/calls/rpc/src/index.ts'
import { serveSamples } from '../../../../packages/calls/rpc/test/triple-sample.ts'
import { checkRpcCall } from '../contract/rpc-call.ts'
import { checkJavaConsumer } from './java-consumer.ts'
import { checkJavaProvider } from './java-provider.ts'

const peers = [
  { name: 'Dubbo', version: '3.3.7', query: '' },
  { name: 'SOFARPC', version: '5.13.2', query: '?hessian=sofa3' },
] as const

const setteeBin = join(import.meta.dirname, '../../../../packages/product/settee/bin/settee.js')

type Peer = (typeof peers)[number]

function buildPeer({ name, version }: Peer): JavaBuild {
  return buildJava(join(import.meta.dirname, '../../../java', name.toLowerCase()), version)
}

export function build(): void {
  for (const peer of peers) buildPeer(peer)
}

export async function runTestSet(report: Report, { short }: TestSetOptions): Promise<void> {
  for (const peer of peers) await checkPeer(report, peer, short)
}

async function checkPeer(report: Report, peer: Peer, isShort: boolean): Promise<void> {
  const { name, version, query } = peer
  await using home = await mkdtempDisposable(join(tmpdir(), 'settee-triple-'))
  await using stack = new AsyncDisposableStack()
  const javaBuild = buildPeer(peer)
  const jvm = await startJava({
    build: javaBuild,
    mainClass: 'settee.interop.TriplePeer',
    logFile: join(javaBuild.target, 'logs', 'triple.log'),
    jvmArguments: [
      '-Xmx256m',
      ...quickStart,
      '-Dfile.encoding=UTF-8',
      '--add-opens=java.base/java.util=ALL-UNNAMED',
      '--add-opens=java.base/java.math=ALL-UNNAMED',
    ],
    // Without the second property, Dubbo probes the machine's addresses.
    properties: { 'user.home': home.path, 'dubbo.network.interface.ignored': '.*' },
  })
  stack.defer(() => jvm.stop())
  report.peer(name, version)
  const isDubbo = name === 'Dubbo'
  const { port } = await jvm.request('startProvider')
  const rpc = createRpcClient({ application: 'shop', connectWaitMs: 20_000 })
  stack.defer(() => rpc.close())
  const url = `tri://127.0.0.1:${Number(port)}${query}`
  const calls = report.group(`Triple, Settee calls ${name}`)
  await checkJavaProvider(calls, rpc, url, isDubbo)
  await calls.check('settee rpc call streams with the types from the class file', async () => {
    const call = ['rpc', 'call', url, 'settee.interop.FeedService', 'greetAll']
    const words = [setteeBin, ...call, '--jar', join(javaBuild.target, 'classes')]
    const output = execFileSync(process.execPath, words, { input: '"Ada"\n', timeout: 50_000 })
    assert.equal(String(output), '"hello Ada"\n')
  })
  await checkRpcCall(calls, url, javaBuild, isShort)
  const server = createRpcServer({ application: 'stock', drainLimitMs: 0, onWarning() {} })
  stack.defer(() => server.stop())
  const executions = serveSamples(server)
  await server.start()
  const group = report.group(`Triple, ${name} calls Settee`)
  await checkJavaConsumer({ group, jvm, address: server.address, executions, isDubbo })
}
