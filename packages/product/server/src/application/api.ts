/**
 * The admin API of applications, used by the console and the command line. An application is a
 * name and a namespace. The API combines what the other modules know about it, and stores nothing.
 */
import {
  Change,
  changeCursor,
  countUpTo,
  Incident,
  NotReadyReason,
  requestFields,
  type ShownBy,
} from '@settee/boot/internal/api'
import { ApplicationRow as SettingsSummary, Startup } from '@settee/config/internal/api'
import { ResourceRow } from '@settee/guard/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import { GroupView } from '@settee/mq/internal/api'
import { ServiceSummary } from '@settee/registry/internal/api'
import { DefinitionView } from '@settee/saga/internal/api'
import { JobView } from '@settee/scheduler/internal/api'
import { DefinitionView as WorkflowVersion } from '@settee/workflow/internal/api'
import * as v from 'valibot'

const [number, string] = [v.number(), v.string()]
/** The modules whose data is missing from a response, each with the reason. */
const unreadable = v.array(v.object({ module: string, message: string }))

export const InstanceView = v.object({
  /** The id of the process. An instance that is known only to the registry has its address. */
  id: string,
  /** The address at which it provides services; otherwise the IP address that it connects from. */
  address: string,
  version: string,
  zone: string,
  labels: v.record(string, string),
  /**
   * `registered`: it provides services, but does not report its readiness, like a Java provider.
   * `connected`: it receives settings, but has not reported its readiness.
   * `lost`: only mass-offline protection keeps it in the registry.
   */
  state: v.picklist(['ready', 'notReady', 'registered', 'connected', 'lost']),
  notReadyReasons: v.array(NotReadyReason),
  /** Why the last report of the instance was refused; otherwise empty. */
  reportProblem: string,
  isDrained: v.boolean(),
  /** Set if it provides services, but gets no calls because of a block or the weight 0. */
  noCallsReason: v.optional(v.picklist(['blocked', 'weightless'])),
  /** By the clock of the control plane; null if the instance does not report it. */
  startedAt: v.nullable(number),
  /** How long the start took; null if the instance has not reported its start. */
  startupMs: v.nullable(number),
})
export type InstanceView = ShownBy<typeof InstanceView>

const instanceCounts = {
  instanceCount: number,
  /** An instance that does not report its readiness is in neither of the next two counts. */
  readyCount: number,
  notReadyCount: number,
  drainedCount: number,
}

export const VersionView = v.object({
  /** Empty for the instances without a version. */
  version: string,
  ...instanceCounts,
  /** When the oldest of these instances started. */
  since: v.nullable(number),
})
export type VersionView = ShownBy<typeof VersionView>

/** The calls that applications of this name have served in the last `windowMs`. */
const Traffic = v.object({ windowMs: number, callCount: number, errorCount: number, p99Ms: number })

const summaryFields = {
  application: string,
  namespace: string,
  ...instanceCounts,
  /** The running versions, oldest first. */
  versions: v.array(VersionView),
  incidentCount: number,
}

export const ApplicationRow = v.object({ ...summaryFields, traffic: v.nullable(Traffic) })
export type ApplicationRow = ShownBy<typeof ApplicationRow>

export const ApplicationStatus = v.object({
  ...summaryFields,
  /** The other namespaces in which an application has this name. */
  otherNamespaces: v.array(string),
  /** One page of the instances. Those that are not ready come first. */
  instances: v.array(InstanceView),
  /** The incidents that the instances report. */
  incidents: v.array(Incident),
  unreadable,
})
export type ApplicationStatus = ShownBy<typeof ApplicationStatus>

/** A field is null if its module is listed in `unreadable`, or if there is no such data. */
export const ApplicationDetail = v.object({
  ...ApplicationStatus.entries,
  traffic: v.nullable(Traffic),
  served: v.nullable(v.array(ServiceSummary)),
  called: v.nullable(v.array(ServiceSummary)),
  consumers: v.nullable(v.array(GroupView)),
  jobs: v.nullable(v.array(JobView)),
  /** Whether the application may have more jobs than `jobs` lists. */
  hasMoreJobs: v.boolean(),
  sagas: v.nullable(v.array(DefinitionView)),
  workflows: v.nullable(v.array(WorkflowVersion)),
  limits: v.nullable(v.array(ResourceRow)),
  settings: v.nullable(SettingsSummary),
})
export type ApplicationDetail = ShownBy<typeof ApplicationDetail>

/** The number of instances in one response. */
export const instancePageSize = 200

const { text, whole } = requestFields
const skip = v.optional(whole('Number of instances to skip; up to 200 are shown.'), 0)
const applicationFields = {
  application: text('Name of the application, such as stock.', 1024),
  namespace: v.optional(
    text('Environment. Default: "default", or else the first namespace that has the name.', 1024),
  ),
}

export const applicationApi = defineContract('settee.Application', {
  list: method({
    http: 'GET /applications',
    summary: 'List the applications with their instances, versions and traffic.',
    request: v.object({}),
    response: v.object({ items: v.array(ApplicationRow), unreadable }),
  }),
  show: method({
    http: 'GET /applications/:application',
    summary: 'Show the instances, traffic, contracts, consumers and jobs of an application.',
    request: v.object({ ...applicationFields, skip }),
    response: ApplicationDetail,
  }),
  instances: method({
    http: 'GET /applications/:application/instances',
    summary: 'List the instances of an application, and the incidents that they report.',
    request: v.object({ ...applicationFields, skip }),
    response: ApplicationStatus,
  }),
  startup: method({
    http: 'GET /applications/:application/startup',
    summary: 'Show what each module and readiness check cost when an instance started.',
    request: v.object({
      ...applicationFields,
      instance: v.optional(text('Id of the instance. Default: the one that started last.', 256)),
    }),
    response: v.object({ instance: string, ...Startup.entries }),
  }),
  changes: method({
    http: 'GET /applications/:application/changes',
    role: 'operator',
    summary: 'List the changes that concern an application, newest first.',
    request: v.object({ ...applicationFields, limit: countUpTo(500, 10), before: changeCursor }),
    response: v.object({ items: v.array(Change), unreadable }),
  }),
})
