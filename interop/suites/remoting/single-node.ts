/** One process of the queue with both RocketMQ listeners, and a gRPC client for it. */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import type { JavaProgram } from '@settee/interop/java'
import { ScenarioFixture as GrpcFixture } from '../mq/fixture.ts'
import { startNodeClient } from '../mq/node-client.ts'
import { startQueue, type Queue } from '../mq/queue.ts'
import { target } from './peers.ts'
import { SetteeServer } from './settee.ts'

/** The topics whose queues are order keys for the other protocols. */
export const orderedPrefix = 'ordered-'

export class SingleNode extends SetteeServer {
  readonly queue: Queue
  readonly #stack: AsyncDisposableStack
  #grpcPeer: Promise<JavaProgram> | undefined

  constructor(stack: AsyncDisposableStack, queue: Queue, address: string, url: string) {
    super(address, url)
    this.queue = queue
    this.#stack = stack
  }

  /** The node ends with `stack`. */
  static async start(stack: AsyncDisposableStack): Promise<SingleNode> {
    const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), 'settee-remoting-')))
    const port = await freePort(-2)
    const queue = stack.use(
      await startQueue(
        path,
        'remoting',
        '--remoting.enabled',
        `--remoting.port=${port}`,
        `--remoting.ordered-topics=${orderedPrefix}*`,
        '--remoting.check-after=1s',
      ),
    )
    const listeners = (await queue.request('listeners'))['value'] as Record<string, string>
    return new SingleNode(stack, queue, `127.0.0.1:${port}`, listeners['http']!)
  }

  /** Returns a fixture of `interop -- mq`, for RocketMQ's gRPC client for Node. */
  async openGrpcFixture(): Promise<GrpcFixture> {
    this.#grpcPeer ??= startNodeClient(target, join(target, 'grpc.log')).then((program) =>
      this.#stack.adopt(program, () => program.stop()),
    )
    return new GrpcFixture(await this.#grpcPeer, this.queue)
  }
}
