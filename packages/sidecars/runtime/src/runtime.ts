/** One application's runtime: its two ports, its building blocks, and their lifecycle. */
import { nameAddressSettings, type AppContext } from '@settee/boot/internal'
import type { GrpcServer } from '@settee/grpc/internal/server'
import { messageOf } from '@settee/kit/internal'
import { assertMayBind } from '@settee/wire/internal'
import { createGrpcApi, type RequestCounts } from './api/grpc-api.ts'
import { HttpApi } from './api/http-api.ts'
import { AppChannel } from './application/channel.ts'
import type { BlockHost, Phase } from './block-host.ts'
import type { BlockStatus, BuildingBlock } from './block.ts'
import { createBlocks, type Blocks } from './blocks.ts'
import type { RuntimeConfig } from './config/model.ts'
import { Resiliency } from './resiliency/resiliency.ts'

export class Runtime implements BlockHost {
  readonly ctx: AppContext
  readonly config: RuntimeConfig
  readonly appId: string
  readonly app: AppChannel | undefined
  readonly resiliency: Resiliency
  readonly blocks: Blocks
  readonly counts: RequestCounts = { requestCount: 0, failureCount: 0 }
  readonly #stopRequest = Promise.withResolvers<void>()
  /** Resolves when the application has called the shutdown API. */
  readonly stopRequested: Promise<void> = this.#stopRequest.promise
  readonly #closeSignal = new AbortController()
  readonly closing: AbortSignal = this.#closeSignal.signal
  phase: Phase = 'starting'
  grpcPort = 0
  readonly #list: readonly BuildingBlock[]
  readonly #http: HttpApi
  readonly #grpc: GrpcServer
  #opening: Promise<unknown> = Promise.resolve()
  #closing: Promise<void> = Promise.resolve()

  /** Call it in the `create` of a module. @throws SETTEE_RUNTIME_BAD_OPTION. */
  constructor(ctx: AppContext, config: RuntimeConfig) {
    this.ctx = ctx
    this.config = config
    this.appId = ctx.identity.name
    this.app = config.app && new AppChannel(config.app, config.limits, ctx.clock)
    this.resiliency = new Resiliency(ctx, config.resources)
    this.blocks = createBlocks(this)
    this.#list = Object.values(this.blocks)
    const served = this.#list.map((block) => this.resiliency.watchCallers(block))
    const routes = served.flatMap(({ httpRoutes = [] }) => httpRoutes)
    this.#http = new HttpApi(ctx, config, routes, this.counts)
    this.#grpc = createGrpcApi(ctx, config, served, this.counts)
  }

  get httpPort(): number {
    return this.#http.listener.port
  }

  status(): BlockStatus {
    return Object.assign({}, ...this.#list.map((block) => block.status?.())) as BlockStatus
  }

  requestStop(): void {
    this.#stopRequest.resolve()
  }

  /** Afterwards the application can make calls. */
  async start(): Promise<void> {
    const { host, httpPort, grpcPort } = this.config
    try {
      assertMayBind('runtime', host, this.ctx.allowRemote)
      for (const block of this.#list) await block.start?.()
      // SDKs wait for the HTTP port, and then use the gRPC port.
      this.grpcPort = await this.#grpc.start(grpcPort, host).catch(nameFlags('--grpc-port'))
      await this.#http.listener.start(httpPort).catch(nameFlags('--http-port'))
    } catch (error) {
      await this.stop()
      throw error
    }
  }

  /** Starts to deliver invocations, messages and jobs. The application must accept connections. */
  async open(): Promise<void> {
    if (this.phase !== 'starting') return
    const openings = this.#list.map(async (block) => block.open?.())
    this.#opening = Promise.allSettled(openings)
    await Promise.all(openings)
    if (this.phase !== 'starting') return
    const announcements = this.#list.map(async (block) => block.announce?.())
    this.#opening = Promise.allSettled(announcements)
    await Promise.all(announcements)
    if (this.phase === 'starting') this.phase = 'ready'
  }

  /**
   * Stops the deliveries, and waits for the running ones, also if it is called again. The
   * application can still make calls.
   */
  close(): Promise<void> {
    if (this.phase !== 'stopping') this.#closing = this.#closeBlocks()
    return this.#closing
  }

  async #closeBlocks(): Promise<void> {
    this.phase = 'stopping'
    this.#closeSignal.abort()
    await this.#opening
    await Promise.all(this.#list.map((block) => this.#report(block.close?.())))
  }

  async stop(): Promise<void> {
    this.phase = 'stopping'
    this.resiliency.stop()
    await this.#grpc.flush(100)
    await Promise.all([this.#http.listener.stop(), this.#grpc.stop()])
    for (const block of this.#list.toReversed()) await this.#report(block.stop?.())
    this.app?.close()
  }

  async #report(step: Promise<void> | undefined): Promise<void> {
    try {
      await step
    } catch (error) {
      this.ctx.log.error(`a building block could not be stopped: ${messageOf(error)}`)
    }
  }
}

/** The runtime has two ports, and its flags are those of `settee runtime run`. */
function nameFlags(portFlag: string): (error: unknown) => never {
  return (error) => {
    throw nameAddressSettings(error, { host: '--api-host', port: portFlag })
  }
}
