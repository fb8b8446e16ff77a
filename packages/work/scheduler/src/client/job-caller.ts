/**
 * The connection to the scheduler. It keeps its requests in order while an eager start is prepared,
 * and loads the client of partitions if the scheduler has any.
 */
import { Caller, type CallerOptions, type Exchange, type Protocol } from '@settee/bolt/internal'
import type { EagerStarts } from './eager-starts.ts'
import type { CallKind, PartitionClient } from './partitions/partition-client.ts'

export class JobCaller extends Caller {
  /** Set if the application runs sagas or workflows. */
  eagerStarts: EagerStarts | undefined
  partitions: PartitionClient | undefined
  /** When the connection was last opened. Undefined with partitions, which have further connections. */
  connectedMs: number | undefined
  #wantsPartitions = false

  constructor(protocol: Protocol, options: CallerOptions) {
    // If the code cannot be loaded, the scheduler forwards the requests.
    const onGreeting = (greeting: string): void => {
      this.connectedMs = greeting === '' ? options.clock.monotonic() : undefined
      this.#usePartitions(greeting !== '', options).catch((error: unknown) =>
        options.log.warn(error),
      )
    }
    super(protocol, { ...options, onGreeting })
  }

  override call<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
  ): Promise<Response> {
    return this.#send('call', exchange, content, 0)
  }

  override bulk<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
    sizeBytes: number,
  ): Promise<Response> {
    this.eagerStarts?.flush()
    return this.#send('bulk', exchange, content, sizeBytes)
  }

  override poll<Request, Response>(
    exchange: Exchange<Request, Response>,
    content: Request,
    waitMs: number,
  ): Promise<Response> {
    return this.#send('poll', exchange, content, waitMs)
  }

  override close(): void {
    this.#wantsPartitions = false
    this.partitions?.close()
    super.close()
  }

  #send<Response>(
    kind: CallKind,
    exchange: Exchange,
    content: unknown,
    amount: number,
  ): Promise<Response> {
    const sending = this.partitions?.send(kind, exchange, content as never, amount)
    return (sending ?? super[kind](exchange, content as never, amount)) as Promise<Response>
  }

  async #usePartitions(isWanted: boolean, options: CallerOptions): Promise<void> {
    this.#wantsPartitions = isWanted
    if (!isWanted) {
      this.partitions?.close()
      this.partitions = undefined
      return
    }
    const { PartitionClient } = await import('./partitions/partition-client.ts')
    if (!this.#wantsPartitions) return
    this.partitions ??= new PartitionClient(options, (kind, ...rest) => super[kind](...rest))
  }
}
