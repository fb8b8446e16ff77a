export {
  systemApi,
  type Change,
  type ListenerInfo,
  type Incident,
  type Overview,
  type Shown,
  type ShownBy,
  type TimelineEntry,
  type TimelineEvent,
} from './api.ts'
export { createApp } from './app.ts'
export { processSettings } from './base-settings.ts'
export type { App, AppOptions, RunningApp, StartOptions } from './app-types.ts'
export { answerActuator, type ActuatorAnswer, type ActuatorOptions } from './actuator.ts'
export { ChangeMachine } from './change-machine.ts'
export type { ChangeEnd, ChangeLog, ChangeStart } from './changes.ts'
export {
  createControlPlaneAddresses,
  type ControlPlaneAddresses,
} from './control-plane-addresses.ts'
export { fromContext, isFromContext, type FromContext } from './from-context.ts'
export { bootError, bootErrors } from './errors.ts'
export { tlsSettings } from './admission-settings.ts'
export { openAdmission } from './open-admission.ts'
export { getText } from './get-text.ts'
export { http, type HttpModuleOptions } from './http-module.ts'
export { readCookie } from './http/access.ts'
export { sendJson } from './http/responses.ts'
export { readJsonBody } from './http/json-body.ts'
export { checkRole, type Caller, type Login } from './login.ts'
export { JsonCommands } from './json-commands.ts'
export { jsonSchemaOf, readTexts, type JsonSchema } from './json-schema.ts'
export { lazyHandlers, type AdminHandlers } from './lazy-handlers.ts'
export { defineSettings, settingsOf, type SettingsModule } from './settings-module.ts'
export { findCopyFolder, isOwnFile, type CopyFolder } from './local-cache.ts'
export { leaderMeter } from './metrics.ts'
export {
  describeApi,
  describeErrorResponse,
  describeParameters,
  toOpenApiPath,
} from './open-api.ts'
export {
  contextHeaders,
  joinCaller,
  type IncomingRequest,
  type Observer,
} from './propagation/request-context.ts'
export { grpcClientInterceptor, grpcServerInterceptor } from './propagation/grpc.ts'
export { createFetch } from './propagation/fetch.ts'
export { httpMiddleware } from './propagation/http.ts'
export type { TrustOptions } from './propagation/trust.ts'
export { readinessCheck, type ReadinessCheckOptions } from './readiness-check.ts'
export { defineResource, resourceOf, type Resource, type ResourceDefinition } from './resource.ts'
export type { CheckResult } from './startup/readiness.ts'
export type { StageName, StartupReport, StartupStage, StartupStep } from './startup/recorder.ts'
export type { Startup } from './startup/startup.ts'
export { exitCodeOf, findUserDir, runUntilStopped } from './run-until-stopped.ts'
export type {
  Lineage,
  ProcessSettings,
  PublishedSettings,
  Settings,
  SettingsHooks,
  SettingsUpdate,
  SettingTexts,
  Trial,
} from './settings.ts'
export { createIncidentReader, listenersOf, incidentsOf } from './system.ts'
export type {
  Cluster,
  ClusterNode,
  ClusterPeer,
  LeaderPort,
  Membership,
  LeaderProxy,
} from './cluster.ts'
export {
  applicationContext,
  defineModule,
  type ApiCall,
  type ApiHandlers,
  type Difference,
  type AppContext,
  type Instance,
  type Module,
  type ModuleDefinition,
  type ModuleInstance,
  type RunningModule,
  type Shared,
  type Traffic,
  type CreateMembership,
  type MembershipOptions,
} from './module.ts'
export { writeWhole } from './write-atomically.ts'
export { adviseOnClose, adviseOnTls } from '@settee/wire/internal'
export { wrapHandlers, type HandlerWrapper, type WrappedHandler } from './handler-wrappers.ts'
