/** The servers of the mq benchmark, and the application that uses them. */
import { randomBytes } from 'node:crypto'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startProcess, type BenchOptions, type BenchProcess } from '@settee/bench'
import { createApp } from '@settee/boot'
import { startCoordinator } from '../../../interop/suites/rocketmq/coordinator.ts'
import { startRocketMq } from '../../../interop/suites/rocketmq/server.ts'
import { consume, producer, topic, type SendOptions } from '../../../packages/work/mq/src/index.ts'
import { queueSettings } from '../../../packages/work/rocketmq/src/client/link.ts'

export interface Server {
  readonly pid: number
  /** The flags of an application that uses this server. */
  readonly argv: readonly string[]
  /** How long to apply load until the JIT compiler has warmed up. */
  readonly warmUpMs: number
}

export interface Settee extends Server {
  /** By the name of the listener. */
  readonly addresses: Readonly<Record<string, string>>
  /** The number of messages in the topic `waiting` at startup. */
  readonly waitingCount: number
  /** Kills the server with SIGKILL, and starts a new one on the same files. */
  restart(): Promise<Settee>
}

export async function startSettee(
  stack: AsyncDisposableStack,
  way: 'frames' | 'gRPC' | 'remoting',
): Promise<Settee> {
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-mq-')))
  const flags = [
    `--data=${path}`,
    ...(way === 'gRPC' ? ['--rocketmq.enabled', '--rocketmq.port=0'] : []),
    ...(way === 'remoting' ? ['--remoting.enabled', '--remoting.port=0'] : []),
  ]
  let child: BenchProcess | undefined
  stack.defer(() => child?.stop())
  async function start(): Promise<Settee> {
    child = await startProcess(new URL('server-process.ts', import.meta.url), flags)
    const fields = child.ready as Pick<Settee, 'pid' | 'waitingCount' | 'addresses'>
    const { addresses } = fields
    return {
      ...fields,
      argv: [
        `--url=${addresses['http']}`,
        ...(way === 'gRPC' ? [`--mq.rocketmq=${addresses['rocketmq']}`] : []),
      ],
      warmUpMs: 4000,
      async restart() {
        process.kill(fields.pid, 'SIGKILL')
        await child!.stop()
        child = undefined
        return start()
      },
    }
  }
  return start()
}

export async function startRocketMqBroker(
  stack: AsyncDisposableStack,
  { quick }: BenchOptions,
): Promise<Server> {
  const rocketMq = await startRocketMq(stack, {
    mode: 'local',
    ...(!quick && { jvmArguments: ['-Xms2g', '-Xmx2g'] }),
  })
  for (const name of ['send', 'latency']) await rocketMq.addTopic(name, 'NORMAL')
  await rocketMq.addGroup('bench', 'NORMAL')
  return {
    pid: rocketMq.pid,
    argv: [await startCoordinator(stack), `--mq.rocketmq=${rocketMq.address}`],
    warmUpMs: 60_000,
  }
}

export async function startFloor(stack: AsyncDisposableStack): Promise<Server> {
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-bench-mq-')))
  const child = await startProcess(new URL('floor-process.ts', import.meta.url), [path])
  stack.defer(() => child.stop())
  const { pid, port } = child.ready as { pid: number; port: number }
  const argv = [await startCoordinator(stack), `--mq.rocketmq=127.0.0.1:${port}`]
  return { pid, argv, warmUpMs: 4000 }
}

export const bodyBytes = 1024

/** Each message body begins with a number. */
export interface Client extends AsyncDisposable {
  send(stamp?: number, options?: SendOptions): Promise<unknown>
}

/** @param onMessage if given, the application is also a consumer. */
export async function startClient(
  { argv }: Server,
  name: string,
  onMessage?: (stamp: number) => void,
): Promise<Client> {
  const of = topic<Buffer>(name, { format: 'bytes' })
  const app = createApp({ name: 'bench' }).use(queueSettings)
  if (onMessage !== undefined)
    app.use(consume(of, (got) => onMessage(got.readDoubleBE()), { concurrency: 256 }))
  const running = await app.start({ argv: [...argv, '--mq.timeout=60s'] })
  const { send } = producer(running.context)
  const body = randomBytes(bodyBytes)
  return {
    send(stamp = 0, options) {
      body.writeDoubleBE(stamp)
      return send(of, body, options)
    },
    [Symbol.asyncDispose]: () => running.stop(),
  }
}
