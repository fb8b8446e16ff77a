import './node-version.ts'

export {
  accessNameOf,
  callerProofHeader,
  forwardedCallerHeader,
  isServiceToken,
  openAccess,
  serviceTokenPrefix,
  type Access,
  type AccessAction,
  type Permission,
} from './request/access.ts'
export { assert, AssertionError, unreachable } from './assert.ts'
export { backoffMs, backoffOption, type BackoffOptions } from './time/backoff.ts'
export { headerText, type TraceHeaders } from './telemetry/baggage-headers.ts'
export { businessKeyName, currentBusinessKey, withBusinessKey } from './request/business-key.ts'
export type { Caller, PeerCertificate } from './request/caller.ts'
export {
  createManualClock,
  sleep,
  systemClock,
  type Clock,
  type ManualClock,
  type Timer,
} from './time/clock.ts'
export { configJsonSchema } from './settings/config-json-schema.ts'
export {
  configErrors,
  describeConfig,
  environmentName,
  hostSetting,
  parseConfig,
  parseSetting,
  parseDuration,
  type Config,
  type ConfigFile,
  type ConfigSchema,
  type ConfigSources,
  type ParsedConfig,
  type Setting,
} from './settings/config.ts'
export {
  checkQuietly,
  checkValue,
  contractErrors,
  defineContract,
  method,
  oneway,
  readVerdict,
  type AnyMethod,
  type Checked,
  type Contract,
  type ContractOptions,
  type HandlersOf,
  type HttpRoute,
  type Method,
  type MethodOptions,
  type Methods,
  type RequestOf,
  type ResponseOf,
  type StandardSchema,
  type StandardSchemaResult,
  serviceIdOf,
  type MethodEncoding,
  type ServiceId,
  type Streams,
} from './contracts/contract.ts'
export {
  bidiStream,
  clientStream,
  hasRequestStream,
  hasResponseStream,
  methodWithStreams,
  serverStream,
  type StreamMethod,
  type StreamOptions,
} from './contracts/stream-methods.ts'
export {
  callWithContext,
  currentCaller,
  currentContext,
  maxXidLength,
  runRequest,
  runWithContext,
  servedRequest,
  skipsPropagation,
  type RequestContext,
} from './request/context.ts'
export { branchXid, lockOnlyXid } from './request/branch-context.ts'
export { branchErrors } from './request/branch-errors.ts'
export { currentWork, type WorkAttempt } from './request/context.ts'
export {
  bindWork,
  currentIdempotencyKey,
  idempotencyKeyName,
  outgoingBaggage,
  receiveIdempotencyKey,
  withIdempotencyKey,
} from './request/idempotency-key.ts'
export { crc32c } from './core/crc32c.ts'
export { hash32, hash53 } from './core/hash.ts'
export { isolationOf, maxDrainMs, mayRunTogether, type Isolation } from './core/isolation.ts'
export {
  expiredReason,
  Leases,
  taskOutcomeKinds,
  taskPhases,
  type Task,
  type TaskOutcome,
  type Work,
} from './core/leases.ts'
export { RecentIds } from './core/recent-ids.ts'
export {
  refuseNewerMarker,
  refuseNewerVersion,
  refuseUnknownKind,
  type FormatErrorFactory,
} from './core/stored-format.ts'
export {
  causesOf,
  defineErrors,
  findSetteeError,
  isExpectedError,
  isSetteeError,
  messageOf,
  SetteeError,
  type ErrorFactory,
  type ErrorSpec,
  type SetteeErrorOptions,
} from './errors.ts'
export {
  dataFormatOf,
  parseDataFile,
  parseExactJson,
  readDataFile,
  readYamlDocuments,
  type DataFile,
  type DataFormat,
} from './files/data.ts'
export { isFields, Literal, resolveLiterals, writeJsonText } from './files/literal.ts'
export { decodeText, fileErrors, readTextFile } from './files/text.ts'
export {
  openGuard,
  type Direction,
  type Guard,
  type GuardEntry,
  type GuardOptions,
  type GuardResource,
} from './request/guard.ts'
export { HandlerQueue, type HandlerQueueOptions } from './request/handler-queue.ts'
export { MinHeap } from './collections/heap.ts'
export { startAll, stopAll, type Service } from './process/lifecycle.ts'
export { describeEntry, hideSecretsOf, type LogEntry } from './telemetry/log-fields.ts'
export {
  processLogger,
  type LogFields,
  type Logger,
  type LogLine,
  type LogWriter,
  type LogFunction,
} from './telemetry/logger.ts'
export { editDistance, nearestOf } from './text/nearest.ts'
export {
  countOrZeroRange,
  countRange,
  durationOrZeroRange,
  durationRange,
  longestTimerMs,
  numberOption,
  numberOptions,
  portRange,
  sizeRange,
  type NumberOptionTable,
  type NumberRange,
} from './settings/number-option.ts'
export { checkOptionNames, type OptionNames } from './settings/option-names.ts'
export { pathText } from './text/path-text.ts'
export type { Identity } from './process/identity.ts'
export {
  silentMeter,
  type Counter,
  type Histogram,
  type Meter,
  type MetricOptions,
} from './telemetry/meter.ts'
export { defineMetrics, type MetricDefinition, type MetricTable } from './telemetry/metric-table.ts'
export { PendingWork, trackFailure, trackWork } from './request/pending-work.ts'
export { isPlainJsonText, printable, printableLine } from './text/printable.ts'
export { Queue } from './collections/queue.ts'
export { remember } from './collections/remember.ts'
export {
  describeEntries,
  fillLines,
  helpWidth,
  oneLine,
  several,
  widthOf,
  wrapText,
} from './text/wrap-text.ts'
export { Secret } from './settings/secret.ts'
export { TokenList } from './settings/token-list.ts'
export { isInShare } from './request/share.ts'
export { createSeededRandom, systemRandom, type Random } from './time/random.ts'
export {
  clientSpanId,
  hashText,
  parentPathOf,
  pathBelow,
  spanIdOf,
  wideTraceId,
  type SpanKind,
} from './telemetry/span-ids.ts'
export { readSpanPosition, readTrace, writeTrace } from './telemetry/trace-headers.ts'
export {
  formatSpan,
  parseSpan,
  silentTracer,
  Span,
  traceWork,
  type AttributeValue,
  type Tracer,
} from './telemetry/tracer.ts'
export {
  defineMessageCatalog,
  matchTemplate,
  type IdentifiedMessage,
  type MessageCatalog,
  type MessageDefinition,
} from './message-catalog.ts'
export { retry, type RetryOptions } from './time/retry.ts'
export type { HandlerContext } from './handlers/handler-context.ts'
export { refuse, retryAfter } from './handlers/handler-failure.ts'
