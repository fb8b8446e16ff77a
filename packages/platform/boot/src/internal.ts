/** For Settee's other packages. Nothing here is promised to users. */
export * from './index.ts'
export { defaultUrl } from './default-url.ts'
export { readDurably, type DurableReads } from './durable-reads.ts'
export type { MetricsAccess } from './http/access.ts'
export { FileCache } from './cache/file-cache.ts'
export { createVersionedLayout, flatLayout } from './cache/layouts.ts'
export { nameAddressSettings } from './name-flags.ts'
export { tokenSettings } from './token-settings.ts'
export { openTokens } from './tokens.ts'
export { exitAfterFailure, readConfig, startAdviceOf, startOptionsOf } from './app.ts'
export { refuseCalls } from './control-plane-addresses.ts'
export { createHoldCheck, findInstallation, holdReason } from './installation.ts'
export type { HeldModule, Installation, RepeatableKind } from './installation.ts'
export type { InstallationPosition } from './api.ts'
export type { Outcome } from './changes.ts'
export type { OutcomeSource } from './pending-changes.ts'
export { describeMoreMatches, hasPart } from './timeline.ts'
export { withCurrentReverts } from './subjects.ts'
export { getText } from './get-text.ts'
export { hasQueryFailure } from './choose-node.ts'
export type { NonHttpHook } from './http-module.ts'
export { defaultOperatorOf, findMessageStore, flagNamesOf } from './system.ts'
export type { InternalModuleInstance } from './system.ts'
export { requireOwnSecret } from './listener-secret.ts'
export { checkContext } from './check-context.ts'
export { checkFormatVersion, newestFormatVersion, readFormatVersion } from './format-version.ts'
export type { FormatVersionSource } from './format-version.ts'
export {
  checkTrustsCaller,
  explainUnjoined,
  isTrusted,
  type TrustsCaller,
} from './propagation/trust.ts'
export { parseOrigins } from './propagation/trusted-origins.ts'
export { holdResponse } from './propagation/joined-response.ts'
export {
  isSafeMethod,
  originRules,
  watchOutgoingRequests,
} from './propagation/outgoing-requests.ts'
export { joinRequest, type JoinedRequest } from './propagation/request-context.ts'
export { handlerWrappersOf, type HandlerWrappers } from './handler-wrappers.ts'
