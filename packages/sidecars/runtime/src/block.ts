/** A building block is one part of the API, such as state. It brings its own routes and methods. */
import type { GrpcCall, GrpcMethod } from '@settee/grpc/internal/server'
import type { HttpRoute } from './api/http-route.ts'

/** The fields that a block adds to the metadata API and to the console. They must be JSON. */
export interface BlockStatus {
  readonly subscriptions?: readonly SubscriptionStatus[]
  readonly functions?: readonly FunctionStatus[]
}

export interface FunctionStatus {
  readonly id: string
  readonly component: string
  readonly file: string
  /** The SHA-256 of the running version, and when it was loaded. Absent if no version runs. */
  readonly hash?: string
  readonly loadedAtMs?: number
  readonly instanceCount: number
  readonly callCount: number
  /** Calls that ended with an error of the runtime. A status that the function chose is not one. */
  readonly failureCount: number
  readonly lastError?: { readonly code: string; readonly message: string; readonly atMs: number }
  /** Why the file, as it is now, is not the running version. */
  readonly loadError?: string
  /** The first failure to load since the last success. */
  readonly loadFailedAtMs?: number
}

export interface SubscriptionStatus {
  readonly pubsubName: string
  readonly topic: string
  readonly rules: readonly { readonly match: string; readonly path: string }[]
  readonly deadLetterTopic: string
  readonly type: 'DECLARATIVE' | 'PROGRAMMATIC' | 'STREAMING'
}

/**
 * The runtime calls the hooks of all blocks in this order:
 *
 *     start ─► (the application starts) ─► open ─► announce ─► … ─► close ─► (the application exits) ─► stop
 *
 * The routes and methods are served from the end of `start` until `stop`.
 */
export interface BuildingBlock {
  readonly httpRoutes?: readonly HttpRoute[]
  /** By path, such as `${daprService}/GetState`. */
  readonly grpcMethods?: Readonly<Record<string, GrpcMethod>>
  /** The gRPC methods that are served even if their connection has too many calls. */
  readonly priorityPaths?: readonly string[]
  /** Returns the handler for a path that no block lists, or undefined. */
  findGrpcMethod?(path: string, call: GrpcCall): GrpcMethod | undefined
  start?(): Promise<void>
  /** The application accepts connections: ask it for its subscriptions, and start to deliver. */
  open?(): Promise<void>
  /** Called after every block has opened, so that callers find an application that is complete. */
  announce?(): Promise<void>
  /** Stops delivering to the application, and waits for the running deliveries. */
  close?(): Promise<void>
  /** It is also called if `start` has failed or was never called. */
  stop?(): Promise<void>
  status?(): BlockStatus
}
