export type {
  Audit,
  AuditEntry,
  GatewayComponent,
  GatewayContext,
  Links,
  Offer,
  OfferedService,
  Quotas,
  SiteLink,
  TopicStatus,
} from './types.ts'
export { actionKeyHeader } from './types.ts'
export { pendingActionDdl } from './tcc/pending-table.ts'
export {
  gatewayTcc,
  type GatewayTccDefinition,
  type GatewayTccHandlers,
  type GatewayTccStep,
} from './tcc/provider.ts'
