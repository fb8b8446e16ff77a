/**
 * The response types of the deprecated HTTP routes; see docs/contributing/deprecated-names.md. They are separate from
 * compat.ts, so that browser code can import them without the types of Node.
 */

/** @deprecated Use `Overview` of `@settee/boot/api` and `TransactionOverview` of `@settee/tx/api`. */
export interface Overview {
  readonly version: string
  readonly startedAt: number
  readonly now: number
  readonly memoryBytes: number
  readonly dataDir: string | null
  readonly components: readonly Component[]
  readonly transactions: TransactionCounts
  readonly waits: readonly Wait[]
  readonly services: ServiceCounts
  readonly series: readonly SeriesPoint[]
}

/** @deprecated Use `ListenerInfo` of `@settee/boot/api`. */
export interface Component {
  readonly name: string
  readonly address: string
  readonly protocol: string
  readonly connectionCount: number
}

/** @deprecated Use `TransactionCounts` of `@settee/tx/api`. */
export interface TransactionCounts {
  readonly activeCount: number
  readonly retryingCount: number
  readonly failedCount: number
  readonly committedTotal: number
  readonly rolledBackTotal: number
  readonly lockCount: number
  readonly lockWaiterCount: number
}

/** @deprecated Use `Wait` of `@settee/tx/api`. */
export interface Wait {
  readonly target: string
  readonly transactionCount: number
  readonly since: number
}

/** @deprecated Use the sums over `ServiceSummary` of `@settee/registry/api`. */
export interface ServiceCounts {
  readonly serviceCount: number
  readonly endpointCount: number
  readonly subscriberCount: number
}

/** @deprecated Use `SeriesPoint` of `@settee/tx/api`. */
export interface SeriesPoint {
  readonly at: number
  readonly committedPerSecond: number
  readonly rolledBackPerSecond: number
}

/** @deprecated Use `ServiceSummary` of `@settee/registry/api`. */
export interface ServiceSummary {
  readonly dataId: string
  readonly group: string
  readonly endpointCount: number
  readonly subscriberCount: number
  readonly version: number
  readonly changedAt: number
}

/** @deprecated Use `ServiceDetail` of `@settee/registry/api`. */
export interface ServiceDetail extends ServiceSummary {
  readonly endpoints: readonly Endpoint[]
  readonly subscribers: readonly Subscriber[]
}

/** @deprecated Use `Endpoint` of `@settee/registry/api`. */
export interface Endpoint {
  readonly address: string
  readonly application: string
  readonly zone: string
  readonly registeredAt: number
  readonly attributes: Readonly<Record<string, string>>
}

/** @deprecated Use `Subscriber` of `@settee/registry/api`. */
export interface Subscriber {
  readonly address: string
  readonly application: string
  readonly zone: string
  readonly pushedVersion: number
}

/** @deprecated Use `TransactionState` of `@settee/tx/api`. */
export type TransactionState = 'active' | 'retrying' | 'committed' | 'rolledBack' | 'failed'

/** @deprecated Use `TransactionPage` of `@settee/tx/api`. */
export interface TransactionPage {
  readonly items: readonly TransactionSummary[]
  readonly next: string | null
  readonly historyLimit: number
}

/** @deprecated Use `TransactionSummary` of `@settee/tx/api`. */
export interface TransactionSummary {
  readonly xid: string
  readonly name: string
  readonly application: string
  readonly state: TransactionState
  readonly status: string
  readonly beganAt: number
  readonly endedAt: number | null
  readonly timeoutMs: number
  readonly branchCount: number
  readonly lockCount: number
  readonly waitingFor: string | null
  readonly waitingTarget: string | null
  readonly waitingSince: number | null
}

/** @deprecated Use `TransactionDetail` of `@settee/tx/api`. */
export interface TransactionDetail extends TransactionSummary {
  readonly branches: readonly Branch[]
  readonly locks: readonly Lock[]
  readonly timeline: readonly TimelineEntry[]
}

/** @deprecated Use `Branch` of `@settee/tx/api`. */
export interface Branch {
  readonly branchId: string
  readonly order: number
  readonly type: 'AT' | 'TCC' | 'SAGA' | 'XA' | 'SAGA_ANNOTATION'
  readonly resourceId: string
  readonly clientId: string
  readonly status: string
  readonly attemptCount: number
  readonly nextAttemptAt: number | null
  readonly lastError: string | null
  readonly statement: string
  readonly dirty: DirtyRows | null
  readonly isRepairable: boolean
}

/** @deprecated Use `DirtyRows` of `@settee/tx/api`. */
export interface DirtyRows {
  readonly code: string
  readonly message: string
  readonly rows: readonly DirtyRow[]
  readonly omittedRows: number
}

/** @deprecated Use `DirtyRow` of `@settee/tx/api`. */
export interface DirtyRow {
  readonly tableName: string
  readonly sqlType: 'INSERT' | 'UPDATE' | 'DELETE'
  readonly before?: Cells | undefined
  readonly after?: Cells | undefined
  readonly now?: Cells | undefined
  readonly sql: Readonly<Record<RepairChoice, string>>
}

/** @deprecated Use `Cells` of `@settee/tx/api`. */
export type Cells = Readonly<Record<string, string | null>>

/** @deprecated Use `RepairChoice` of `@settee/tx/api`. */
export type RepairChoice = 'before' | 'after' | 'now'

/** @deprecated Use the request of `txApi.repairBranch` in `@settee/tx/api`, where `note` is `why`. */
export interface RepairOrder {
  readonly choice: RepairChoice
  readonly by: string
  readonly note: string
}

/** @deprecated Use `Lock` of `@settee/tx/api`. */
export interface Lock {
  readonly resourceId: string
  readonly table: string
  readonly key: string
  readonly branchId: string
  readonly since: number
}

/** @deprecated Use `TimelineEntry` of `@settee/tx/api`. */
export interface TimelineEntry {
  readonly at: number
  readonly kind: TimelineKind
  readonly branchId: string | null
  readonly actor: string
  readonly status: string | null
  readonly reason: string
}

/** @deprecated Use `TimelineKind` of `@settee/tx/api`. */
export type TimelineKind =
  | 'begun'
  | 'branchRegistered'
  | 'branchRefused'
  | 'lockWaited'
  | 'branchReported'
  | 'commitRequested'
  | 'rollbackRequested'
  | 'timedOut'
  | 'branchCommitted'
  | 'branchRolledBack'
  | 'branchRetry'
  | 'branchFailed'
  | 'resumed'
  | 'ended'
