/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { advise, Field, type FieldOrigin } from './files/field.ts'
export { findJsonMistake } from './files/json.ts'
export { readBytesFile } from './files/text.ts'
export { durationMsOf, durationUnits, formatScaled, isDuration } from './settings/units.ts'
export { readVariable, type Variables } from './settings/variables.ts'
export { describeError } from './telemetry/error-text.ts'
export type { Stored } from './contracts/stored.ts'
export { framesOf } from './telemetry/log-fields.ts'
export { onNewToken, onTokensChange, replaceTokens } from './settings/token-list.ts'
export { documentOwnerOf, type AccessResources, type InternalAccess } from './request/access.ts'
export { tolerateLostConnection, tolerateLostConnections } from './lost-connections.ts'
export { closeTables } from './private-tables.ts'
export { preparePolicyOf, type PreparePolicy } from './prepare-policy.ts'
export { durationPattern, sizeBytesOf, sizePattern } from './settings/units.ts'
export { isManualClock, type SystemTimer } from './time/clock.ts'
export { errorsWithin } from './errors.ts'
export * from './call-failures.ts'
export { defaultMaxDisplacedIds, describeIdShortage } from './core/displaced-ids.ts'
export { DisplacedIds, hashName } from './core/displaced-ids.ts'
export { InternalRecentIds, visitRecentHashes } from './core/recent-ids.ts'
export { enterContext } from './request/context.ts'
export { hideSecrets } from './telemetry/log-fields.ts'
export { parseWithLongNumbers, parseWithoutRounding } from './text/long-numbers.ts'
export { countBefore, includesSorted } from './collections/sorted.ts'
export { fnv1a } from './core/hash.ts'
export { accessMemberOf } from './request/access.ts'
export {
  coverResult,
  isMissingAwaitReported,
  trackSql,
  vetoCommit,
} from './request/pending-work.ts'
export { noteSqlError } from './request/pending-work.ts'
export { handlerInfo, idConflict, identifyEffect, isSameContent } from './request/effect-id.ts'
export { deriveId, findRepeatableAttempt, isInTransaction } from './request/effect-id.ts'
export { findRepeatedKind } from './request/effect-id.ts'
export type { CallOutcome, Effect, EffectLog, HandlerInfo } from './request/effect-id.ts'
export type { HandlerAttempt } from './request/effect-id.ts'
export { findKeyConflict, prepareCall, type PreparedCall } from './request/call-key.ts'
export { checkUnchanged } from './request/changed-effects.ts'
export { mayBeInLoop } from './request/call-site.ts'
export { findKeyScope } from './request/idempotency-key.ts'
export { describeContent } from './request/content-text.ts'
export { repetitionError, repetitionErrors } from './request/repetition-errors.ts'
export { branchError } from './request/branch-errors.ts'
export { callOutsideTransaction, findWriteRefusal, withoutXid } from './request/outside-writes.ts'
export {
  callReport,
  currentPart,
  findEnclosingScope,
  reportHeader,
  scopeCoordinators,
} from './request/transaction-scope.ts'
export type { ScopeCheck, ScopeCoordinator } from './request/transaction-scope.ts'
export type { ScopePart, TransactionScope } from './request/transaction-scope.ts'
export { createAtFirstUse, isFirstUseInRequest } from './request/first-use.ts'
export { noteAwaited, tolerateRefusal } from './request/tolerated-refusals.ts'
export { findReleaseRefusal, isOlderRelease, previousRelease, release } from './release.ts'
export { AttemptLog, maxAttemptLineLength } from './handlers/attempt-log.ts'
export type { AttemptLine, AttemptNote } from './handlers/attempt-log.ts'
export { findRepetitionMistake, isDecision, isRefusal } from './handlers/handler-failure.ts'
export { handlerErrors, judgeFailure, maxRetryAfterMs } from './handlers/handler-failure.ts'
