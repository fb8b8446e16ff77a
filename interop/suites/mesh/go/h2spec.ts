/**
 * Runs h2spec against a sidecar and against the bare `node:http2` server behind it. Node fails a few
 * tests by itself, so only a test that the sidecar alone fails counts.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Report } from '@settee/interop/report'
import { Sidecar } from '../../../../packages/sidecars/mesh/src/sidecar.ts'
import {
  silentLogger,
  testConfig,
} from '../../../../packages/sidecars/mesh/test/support/sidecar.ts'
import { buildGoProgram } from './programs.ts'

/** How long h2spec waits for a frame. Each test that Node ignores takes this long. */
const waitSeconds = 5
const testCount = 145
const silentPath = '/silent'
let program: string

export function build(): void {
  program = buildGoProgram('github.com/summerwind/h2spec/cmd/h2spec')
}

export async function runTestSet(report: Report): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const serverPort = await startServer(stack)
  const proxy = new Sidecar({ name: 'test', log: silentLogger })
  stack.defer(() => proxy.destroy())
  // A listener that also serves HTTP/1.1 would answer an invalid preface with 400.
  await proxy.start(
    testConfig({ upstreams: { app: [serverPort] }, listener: { protocols: ['http2'] } }),
  )
  const sidecarPort = proxy.listeners.portOf('main')!
  report.peer('h2spec', '2.2.1')
  const check = async (): Promise<string> => {
    const [bare, sidecar] = await Promise.all([runH2spec(serverPort), runH2spec(sidecarPort)])
    assert.deepEqual([bare.count, sidecar.count], [testCount, testCount])
    for (const name of bare.failed) report.note(`node:http2 fails ${name}`)
    const own = await confirmFailures(sidecarPort, sidecar.failed.difference(bare.failed))
    assert.deepEqual([...own], [])
    const passed = ({ failed }: typeof bare): number => testCount - failed.size
    return `${passed(sidecar)} of ${testCount}; node:http2 passes ${passed(bare)}`
  }
  await report.group('h2spec').check('the sidecar passes what Node passes', check, 600_000)
}

/**
 * A test that sends a frame on a half-closed stream fails if the response closes the stream first.
 * So a failure counts only if the test also fails where the server never answers.
 */
async function confirmFailures(port: number, failed: Set<string>): Promise<Set<string>> {
  if (failed.size === 0) return failed
  const sections = new Set([...failed].map((name) => name.split(':', 1)[0]!))
  const again = await runH2spec(port, ['-P', silentPath, ...sections])
  assert.ok(again.count >= failed.size)
  return failed.intersection(again.failed)
}

/** It answers a complete request with a body, which the tests of flow control need. */
async function startServer(stack: AsyncDisposableStack): Promise<number> {
  const server = createServer({ settings: { maxConcurrentStreams: 1000 } })
  server.on('connection', (socket) => stack.defer(() => void socket.destroy()))
  server.on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', () => {}).resume()
    stream.on('end', () => {
      if (stream.closed || headers[':path'] === silentPath) return
      stream.respond({ ':status': 200 })
      if (!stream.writableEnded) stream.end('Hello from the server')
    })
  })
  stack.defer(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

async function runH2spec(port: number, more: readonly string[] = []) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'settee-h2spec-'))
  const file = join(folder.path, 'report.xml')
  const words = ['-h', '127.0.0.1', '-p', `${port}`, '-o', `${waitSeconds}`, '-j', file, ...more]
  await once(spawn(program, words, { stdio: ['ignore', 'ignore', 'inherit'] }), 'close')
  const pattern = /<testcase package="([^"]*)" classname="([^"]*)"[^>]*>(.*?)<\/testcase>/gs
  const tests = [...readFileSync(file, 'utf8').matchAll(pattern)]
  // A skipped test has shown nothing, so it does not count as passed.
  const failed = tests.filter(([, , , result]) => /<(?:failure|error|skipped)/.test(result!))
  return {
    count: tests.length,
    failed: new Set(failed.map(([, part, name]) => `${part}: ${name!.replaceAll('&#34;', '"')}`)),
  }
}
