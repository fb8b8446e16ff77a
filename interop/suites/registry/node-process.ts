/** `settee server` as a child process that can be killed, and restarted on the same ports and data. */
import { fork, type ChildProcess } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { RegistryNode } from './peer.ts'

const program = join(import.meta.dirname, '../../../packages/product/settee/src/bin.ts')
const keptCharacters = 4000

export interface NodeProcess extends RegistryNode {
  readonly dataDir: string
  /** @param flags apply only to this start. */
  start(...flags: readonly string[]): Promise<void>
  /** Sends SIGKILL, and waits for the end of the process. */
  kill(): Promise<void>
}

/** Prepares a node with all ports of the registry. It ends with `stack`. */
export async function createNodeProcess(
  stack: AsyncDisposableStack,
  flags: readonly string[],
): Promise<NodeProcess> {
  const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'settee-registry-')))
  const [bolt, http, sofa, xds, nacos] = await reservePorts()
  const argv = [
    'server',
    ...flags,
    `--data=${path}`,
    `--registry.port=${bolt}`,
    `--http.port=${http}`,
    '--cluster.port=0',
    '--sofa-registry.enabled',
    `--sofa-registry.port=${sofa}`,
    '--xds.enabled',
    `--xds.port=${xds}`,
    '--nacos.enabled',
    `--nacos.port=${nacos}`,
  ]
  let child: ChildProcess | undefined
  const killNow = (): void => void child?.kill('SIGKILL')
  async function kill(): Promise<void> {
    if (child?.exitCode !== null || child.signalCode !== null) return
    killNow()
    await once(child, 'exit')
  }
  process.once('exit', killNow)
  stack.defer(() => kill().then(() => void process.off('exit', killNow)))
  return {
    bolt: `127.0.0.1:${bolt}`,
    http: `127.0.0.1:${http}`,
    sofa: `127.0.0.1:${sofa}`,
    xds: `127.0.0.1:${xds}`,
    nacos: `127.0.0.1:${nacos}`,
    dataDir: path,
    kill,
    start: (...ownFlags) =>
      new Promise((resolve, reject) => {
        let log = ''
        child = fork(program, [...argv, ...ownFlags], {
          execArgv: ['--conditions=@settee/source'],
          stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
        })
        child.stderr!.on('data', (chunk: Buffer) => {
          log = (log + chunk.toString()).slice(-keptCharacters)
        })
        child.once('message', () => resolve())
        child.once('close', () => reject(new Error(`settee server did not start:\n${log}`)))
      }),
  }
}

const reservedPorts = new Set<number>()

/**
 * Returns five free ports. The port 1000 above the last one is free too, for Nacos's gRPC. They are
 * below the range of port 0, so that no connection takes one while its node is down.
 */
export async function reservePorts(): Promise<readonly number[]> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const first = randomInt(20_000, 30_000)
    const ports = [0, 1, 2, 3, 4, 1004].map((offset) => first + offset)
    if (ports.some((port) => reservedPorts.has(port))) continue
    for (const port of ports) reservedPorts.add(port)
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return ports
  }
  throw new Error('there are no free ports between 20000 and 31000')
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}
