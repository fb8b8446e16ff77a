/** The configuration of a runtime, after its flags and files have been read. */
import type { Secret } from '@settee/kit/internal'

/** The part of a component's type before the first dot, such as `state` in `state.redis`. */
export type ComponentKind =
  | 'state'
  | 'lock'
  | 'sequencer'
  | 'pubsub'
  | 'configuration'
  | 'secretstores'
  | 'function'
  | 'bindings'
  | 'crypto'

export const unusableKind = 'unusable' as ComponentKind

export interface Component {
  readonly name: string
  readonly kind: ComponentKind
  /** The rest of the type, such as `redis` or `local.file`. */
  readonly type: string
  readonly version: string
  /** By name in lower case, because Dapr ignores the case. References to secrets are resolved. */
  readonly metadata: ReadonlyMap<string, string>
  /** The file, for messages and relative paths; undefined for a default component. */
  readonly path: string | undefined
  /**
   * Why the component cannot be used. Its `kind` is then {@link unusableKind}, so that no block opens
   * it, and its `type` is the whole type.
   */
  readonly problem?: string
}

/** A document of another kind than `Component`, such as a `Subscription`. Its block checks it. */
export interface Resource {
  readonly apiVersion: string
  readonly kind: string
  readonly name: string
  readonly spec: Readonly<Record<string, unknown>>
  readonly path: string
}

/** How the runtime reaches its application. */
export interface AppAddress {
  readonly host: string
  readonly port: number
  readonly protocol: 'http' | 'grpc'
  /** Sent as `dapr-api-token`, unless it is empty. */
  readonly token: Secret
}

export interface Limits {
  /** The size of a request to the API, and of a response of the application. */
  readonly maxBodyBytes: number
  /** The HTTP requests to the API that are in progress, and the gRPC calls of one connection. */
  readonly maxConcurrentRequests: number
  /** The default time for the application's response. */
  readonly appTimeoutMs: number
  /** How long a stop waits for the deliveries and invocations that the application is handling. */
  readonly drainTimeoutMs: number
  /** The requests that the application handles at once; others wait. Absent or 0 means no limit. */
  readonly maxAppConcurrency?: number
}

export const defaultLimits: Limits = {
  maxBodyBytes: 4 * 2 ** 20,
  maxConcurrentRequests: 1000,
  appTimeoutMs: 60_000,
  drainTimeoutMs: 10_000,
}

/** How many turns, or how many activities, the application runs at once. */
export interface WorkLimit {
  /** The workflow or activity; undefined for all together. */
  readonly name: string | undefined
  readonly maxCount: number
}

/** The section `workflow` of Dapr's `Configuration`. */
export interface WorkflowSettings {
  readonly turnLimits: readonly WorkLimit[]
  readonly activityLimits: readonly WorkLimit[]
  /** By Dapr's final status: how long after its end a workflow is purged. */
  readonly retentionMs: Readonly<Record<string, number | undefined>>
}

export interface RuntimeConfig {
  readonly host: string
  readonly httpPort: number
  readonly grpcPort: number
  /** Callers must send it as `dapr-api-token`, unless it is empty. */
  readonly apiToken: Secret
  /** Undefined if the application only makes calls. */
  readonly app: AppAddress | undefined
  /** Only those whose `scopes` include this application, as in `resources`. */
  readonly components: readonly Component[]
  readonly resources: readonly Resource[]
  readonly limits: Limits
  readonly workflows?: WorkflowSettings
}
