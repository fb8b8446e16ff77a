/** Runs the commands of the Kubernetes example's containers in a network namespace. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { chmodSync, mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { startProcess } from '@settee/test-support/process'
import { exampleFolder, examplePod, probeNames, type Container } from './support/example-pod.ts'
import { commandToJoin, createNamespace, type NamespaceProcess } from './support/namespaces.ts'

function startContainer(
  stack: AsyncDisposableStack,
  pod: NamespaceProcess,
  folder: string,
  { command, args, securityContext }: Container,
) {
  const [program, ...words] = [
    ...commandToJoin(pod, securityContext.runAsUser),
    ...(command ?? ['sh', join(exampleFolder, 'run.sh')]),
    ...args.map((one) => one.replace('/etc/settee', exampleFolder).replace('/run/settee', folder)),
  ]
  const env = {
    PATH: `${folder}:${dirname(process.execPath)}:${process.env['PATH']}`,
    NODE_OPTIONS: '--conditions=@settee/source',
    NODE_DISABLE_COMPILE_CACHE: '1',
  }
  const container = startProcess(stack, program!, words, {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const { child } = container
  const closed = once(child, 'close')
  const stop = async () => (child.kill(), (await container.ended).code)
  stack.defer(async () => {
    await stop()
  })
  const waitFor = (text: string) => container.waitFor(new RegExp(RegExp.escape(text)))
  return { child, closed, stop, waitFor }
}

async function get(socket: Socket, path: string): Promise<string> {
  socket.write(`GET ${path} HTTP/1.1\r\nhost: 10.0.0.1\r\n\r\n`)
  return String((await once(socket.resume(), 'data'))[0])
}

test('the pod intercepts, answers its probes, and keeps connections in an upgrade', async () => {
  await using stack = new AsyncDisposableStack()
  const [pod, peer] = [stack.use(await createNamespace()), stack.use(await createNamespace())]
  const folder = stack.use(mkdtempDisposableSync('/tmp/settee-pod-')).path
  chmodSync(folder, 0o777)
  symlinkSync(
    join(import.meta.dirname, '../../../product/settee/bin/settee.js'),
    join(folder, 'settee'),
  )
  await pod.call('shell', `ip link add eth0 type veth peer name eth0 netns ${peer.pid}`)
  for (const [index, side] of [pod, peer].entries()) {
    const lines = `link set lo up\nlink set eth0 up\naddr add 10.0.0.${index + 1}/24 dev eth0`
    await side.call('shell', 'ip -batch -', lines)
    const http = createServer((request, response) => response.end(request.socket.remoteAddress))
    const server = stack.adopt(await side.call('listen', 8080), (one) => void one.close())
    server.on('connection', (socket) => http.emit('connection', socket))
  }
  const dial = async (from: NamespaceProcess, host: string, port: number) =>
    stack.adopt(await from.call('connect', host, port), (socket) => void socket.destroy())

  const [intercept, sidecarA, sidecarB] = examplePod.initContainers
  assert.equal((await startContainer(stack, pod, folder, intercept).closed)[0], 0)
  await assert.rejects(dial(pod, '10.0.0.2', 8080), { code: 'ECONNREFUSED' })
  const first = startContainer(stack, pod, folder, sidecarA!)
  await first.waitFor('is ready')
  const [inbound, outbound] = [
    await dial(peer, '10.0.0.1', 8080),
    await dial(pod, '10.0.0.2', 8080),
  ]
  async function checkTraffic(): Promise<void> {
    assert.match(await get(inbound, '/'), /^HTTP\/1.1 200 .*127\.0\.0\.1$/s)
    assert.match(await get(outbound, '/'), /^HTTP\/1.1 200 .*10\.0\.0\.1$/s)
    for (const name of probeNames) {
      const { port, path } = sidecarA![name]!.httpGet
      assert.match(await get(await dial(peer, '10.0.0.1', port), path), /^HTTP\/1.1 200 /)
    }
  }
  await checkTraffic()

  const second = startContainer(stack, pod, folder, sidecarB!)
  await first.waitFor('Another container has taken over')
  await checkTraffic()
  assert.equal(first.child.exitCode, null)
  assert.deepEqual([await second.stop(), await first.stop()], [0, 0])
})
