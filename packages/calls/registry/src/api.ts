/** The registry's admin API, which the console and the command line use. */
import { Applied, requestFields, withPreconditions, type ShownBy } from '@settee/boot/internal/api'
import { defineContract, method } from '@settee/kit/internal/contract'
import * as v from 'valibot'
import { scopeOfRequest } from './admin/scope.ts'
import { instanceAddressOf, type ProviderName } from './core/drains.ts'
import { instanceEntries, knownFieldsOf, maxWeight } from './health/instance.ts'
import { canonicalIpOf } from './protocol/endpoint.ts'

export { labelOf } from './admin/scope.ts'

export const ServiceSummary = v.object({
  /** `interface:version[:uniqueId]@protocol`. */
  dataId: v.string(),
  group: v.string(),
  namespace: v.string(),
  endpointCount: v.number(),
  /** The number of endpoints that only mass-offline protection keeps in the list. */
  keptCount: v.number(),
  /** The number of endpoints that are drained, and so are not pushed to subscribers. */
  drainedCount: v.number(),
  /** The number of endpoints whose IP address is blocked. */
  blockedCount: v.number(),
  subscriberCount: v.number(),
  version: v.number(),
  changedAt: v.number(),
})
export type ServiceSummary = ShownBy<typeof ServiceSummary>

export const Endpoint = v.object({
  address: v.string(),
  application: v.string(),
  zone: v.string(),
  registeredAt: v.number(),
  /** The endpoint disappeared together with many others, and may or may not be alive. */
  isKept: v.boolean(),
  isDrained: v.boolean(),
  isBlocked: v.boolean(),
  /** The protocol by which it was registered, such as `Settee`, `Nacos gRPC` or `static`. */
  protocol: v.string(),
  /** The weight that an operator has set in place of the published one. */
  weightOverride: v.nullable(v.number()),
  /** Further values that the provider has published, such as its weight. */
  attributes: v.record(v.string(), v.string()),
})
export type Endpoint = ShownBy<typeof Endpoint>

export const Subscriber = v.object({
  address: v.string(),
  application: v.string(),
  zone: v.string(),
  /** The version of the list that the subscriber has acknowledged. */
  pushedVersion: v.number(),
  /** Whether that is the current version. Each node has its own versions. */
  isUpToDate: v.boolean(),
  isBlocked: v.boolean(),
  protocol: v.string(),
  /** The time from the last acknowledged change until its acknowledgement; null before the first. */
  pushDelayMs: v.nullable(v.number()),
  /** The address of the node that the subscriber is connected to; empty without a cluster. */
  node: v.string(),
})
export type Subscriber = ShownBy<typeof Subscriber>

export const ServiceDetail = v.object({
  ...ServiceSummary.entries,
  endpoints: v.array(Endpoint),
  subscribers: v.array(Subscriber),
  /** The nodes that have not responded, so that their subscribers are missing. */
  silentNodes: v.array(v.string()),
  /** Other services with the same `dataId`. */
  namesakes: v.array(v.object({ namespace: v.string(), group: v.string() })),
})
export type ServiceDetail = ShownBy<typeof ServiceDetail>

/** An instance of an application that provides services. */
export const Provider = v.object({
  ...v.omit(Endpoint, ['application', 'attributes', 'protocol']).entries,
  /** The highest weight that callers use for one of its services; with 0 it gets no calls. */
  weight: v.number(),
  /** `namespace` and `version` are empty if the provider has not published them. */
  namespace: v.string(),
  version: v.string(),
  labels: v.record(v.string(), v.string()),
  /** False for a provider that uses another framework, such as SOFARPC. */
  isSettee: v.boolean(),
  /** The services that would have no provider if this instance were drained. */
  lastProviderOf: v.array(v.string()),
})
export type Provider = ShownBy<typeof Provider>

export const RegisteredApplication = v.object({
  application: v.string(),
  providers: v.array(Provider),
  served: v.array(ServiceSummary),
  called: v.array(ServiceSummary),
})
export type RegisteredApplication = ShownBy<typeof RegisteredApplication>

const instanceFields = {
  application: requestFields.text(
    'Name of the application, such as stock; - if the instance has none.',
    1024,
  ),
  address: requestFields.text('Address of the instance, such as 10.0.0.7:12200.', 1024),
}

const authorFields = { since: v.number(), by: v.string() }

export const Drain = v.object({
  ...instanceFields,
  ...authorFields,
  /** Whether a provider is registered at this address now. The drain also applies to later ones. */
  isRegistered: v.boolean(),
})
export type Drain = ShownBy<typeof Drain>

export const Overrides = v.object({
  weights: v.array(v.object({ ...Drain.entries, weight: v.number() })),
  blocks: v.array(v.object({ ip: v.string(), ...authorFields })),
  /** Null unless pushes are paused. */
  pause: v.nullable(v.object(authorFields)),
  /** With `ip` in the request: the services that would have no provider if it were blocked. */
  lastProviderOf: v.optional(v.array(v.string())),
})
export type Overrides = ShownBy<typeof Overrides>

export const CheckedInstance = v.object({
  ...v.pick(ServiceSummary, ['dataId', 'group', 'namespace']).entries,
  ...instanceEntries,
  /** The result of the checks of the responding node. */
  state: v.picklist(['unknown', 'healthy', 'unhealthy']),
  since: v.number(),
  /** The error of the last failed check; empty if none has failed since the node started. */
  lastError: v.string(),
  /** An unhealthy instance is `listed` while another node reaches it. */
  listing: v.picklist(['listed', 'kept', 'drained', 'blocked', 'unlisted']),
})
export type CheckedInstance = ShownBy<typeof CheckedInstance>

const optionalText = (summary: string) => v.optional(requestFields.text(summary, 1024))
const dataId = v.pipe(
  v.string(),
  v.description('The full service name, such as shop.Orders:1.0@DEFAULT.'),
)
const scopeFields = {
  namespace: optionalText('Namespace of the service in the registry.'),
  group: optionalText('Group of the service.'),
}
const ServiceRequest = v.object({ dataId, ...scopeFields })
export type ServiceRequest = ShownBy<typeof ServiceRequest>

const limit = v.optional(requestFields.whole('Maximum number of entries; by default all.'))
const force = requestFields.flag('Do it even if a service is left without a provider.')
/** The services that have no provider after a change. */
const unserved = v.array(v.string())
const ip = requestFields.text('An IP address, such as 10.0.0.7.', 64)
const weight = v.pipe(
  requestFields.whole('Share of the calls; the default weight is 100, and 0 means no calls.'),
  v.maxValue(maxWeight),
)
const { ifVersion, dryRun, skip } = requestFields
const none = v.object({})

const contract = defineContract('settee.Registry', {
  services: method({
    http: 'GET /services',
    summary: 'List all services, sorted by name.',
    request: v.object({
      ...scopeFields,
      text: optionalText('Only services whose name or group contains this text.'),
      withoutProvider: requestFields.flag('Only services that have no provider.'),
      limit,
      skip,
    }),
    response: v.array(ServiceSummary),
  }),
  totals: method({
    http: 'GET /totals',
    summary: 'Count the services, endpoints and subscribers, and list the namespaces.',
    request: none,
    response: v.object({
      serviceCount: v.number(),
      endpointCount: v.number(),
      subscriberCount: v.number(),
      namespaces: v.array(v.string()),
      /** A few services, those without a provider first. */
      sample: v.array(ServiceSummary),
    }),
  }),
  service: method({
    http: 'GET /services/:dataId',
    summary: 'Show the providers and subscribers of a service.',
    request: v.object({
      ...ServiceRequest.entries,
      text: optionalText('Only entries whose address or application contains this text.'),
      limit,
      skip,
    }),
    response: ServiceDetail,
  }),
  release: method({
    http: 'POST /services/:dataId/release',
    summary: 'Remove the lost endpoints that mass-offline protection keeps for a service.',
    // `ifMatch` lists the endpoints.
    maxBodyBytes: 2 ** 20,
    request: ServiceRequest,
    response: v.object({ releasedCount: v.number() }),
  }),
  applications: method({
    http: 'GET /applications',
    summary: 'List the providers of each application, and the services that it serves and calls.',
    request: v.object({ application: v.optional(instanceFields.application) }),
    response: v.array(RegisteredApplication),
  }),
  drains: method({
    http: 'GET /drains',
    summary: 'List the drained instances.',
    request: none,
    response: v.array(Drain),
  }),
  drain: method({
    http: 'POST /drain',
    summary: 'Remove an instance from all provider lists until it is undrained.',
    request: v.object({
      ...instanceFields,
      force: requestFields.flag('Drain the instance even if it is the last provider of a service.'),
    }),
    /** `unserved` lists the services that have no provider now. */
    response: v.object({ ...instanceFields, unserved }),
  }),
  undrain: method({
    http: 'POST /undrain',
    summary: 'Return a drained instance to the provider lists.',
    request: v.object(instanceFields),
    response: v.object(instanceFields),
  }),
  overrides: method({
    http: 'GET /overrides',
    summary: 'List the weights and blocks that operators have set, and whether pushes are paused.',
    request: v.object({
      ip: optionalText('Also list the services whose last provider has this IP address.'),
    }),
    response: Overrides,
  }),
  setWeight: method({
    http: 'POST /set-weight',
    summary: 'Replace the weight that an instance has published, for all its services.',
    request: v.object({ ...instanceFields, weight, force }),
    response: v.object({ ...instanceFields, weight, unserved }),
  }),
  resetWeight: method({
    http: 'POST /reset-weight',
    summary: 'Return an instance to the weight that it has published.',
    request: v.object(instanceFields),
    response: v.object(instanceFields),
  }),
  block: method({
    http: 'POST /block',
    summary: 'Remove the endpoints of an IP address from all lists, and push nothing to it.',
    request: v.object({ ip, force }),
    response: v.object({ ip, endpointCount: v.number(), unserved }),
  }),
  unblock: method({
    http: 'POST /unblock',
    summary: 'End the block of an IP address.',
    request: v.object({ ip }),
    response: v.object({ ip }),
  }),
  pause: method({
    http: 'POST /pause',
    summary: 'Stop all pushes, so that subscribers keep the lists that they have.',
    request: none,
    response: none,
  }),
  resume: method({
    http: 'POST /resume',
    summary: 'Resume pushes, and send the current lists.',
    request: none,
    response: none,
  }),
  instances: method({
    http: 'GET /instances',
    summary: 'List the static instances and their health.',
    request: v.partial(ServiceRequest),
    response: v.array(CheckedInstance),
  }),
  addInstance: method({
    http: 'POST /add-instance',
    summary: 'Add a static instance, which is listed while its health check passes.',
    request: v.strictObject({ ...ServiceRequest.entries, ...instanceEntries }),
    response: none,
  }),
  removeInstance: method({
    http: 'POST /remove-instance',
    summary: 'Remove a static instance.',
    request: v.object({ ...ServiceRequest.entries, address: instanceFields.address }),
    response: none,
  }),
  setInstances: method({
    http: 'POST /instances/:name',
    summary: 'Replace all static instances of a service.',
    applies: 'instances',
    maxBodyBytes: 2 ** 20,
    request: v.object({
      name: requestFields.text('Name of the service, unless the values have one.', 1024),
      values: v.strictObject({
        service: v.optional(dataId),
        ...scopeFields,
        instances: v.array(v.strictObject(instanceEntries)),
      }),
      ifVersion,
      dryRun,
    }),
    response: Applied,
  }),
})

function findNamed<Entry extends ProviderName>(
  entries: readonly Entry[],
  name: ProviderName,
): Entry | undefined {
  const [application, address] = [
    name.application.replace(/^-$/, ''),
    instanceAddressOf(name.address),
  ]
  return entries.find((one) => one.application === application && one.address === address)
}

function findProvider(
  [view]: readonly RegisteredApplication[],
  { address }: ProviderName,
): Provider | undefined {
  return view?.providers.find((one) => one.address === instanceAddressOf(address))
}

/** A query cannot have an empty field. */
const applicationOf = ({ application }: ProviderName) => ({ application: application || '-' })

const sameBlock = {
  read: 'overrides',
  request: (request: { readonly ip: string }) => ({ ip: canonicalIpOf(request.ip) || undefined }),
  select: ({ blocks, lastProviderOf = [] }: Overrides, request: { readonly ip: string }) => ({
    isBlocked: blocks.some((one) => one.ip === canonicalIpOf(request.ip)),
    lastProviderOf,
  }),
} as const

const samePause = {
  read: 'overrides',
  select: ({ pause }: Overrides) => ({ since: pause?.since ?? null }),
} as const

const sameInstance = {
  read: 'instances',
  request: (request: ServiceRequest) => ({ dataId: request.dataId, ...scopeOfRequest(request) }),
  select: (instances: readonly CheckedInstance[], { address }: { readonly address: string }) =>
    instances
      .map(knownFieldsOf)
      .find((one) => instanceAddressOf(one.address) === instanceAddressOf(address)),
} as const

export const registryApi = withPreconditions(contract, {
  release: {
    read: 'service',
    request: (request) => request,
    select: ({ endpoints }) =>
      endpoints.filter(({ isKept }) => isKept).map(({ address }) => address),
  },
  drain: {
    read: 'applications',
    request: applicationOf,
    select(applications, request) {
      const provider = findProvider(applications, request)
      return provider && { isDrained: provider.isDrained, lastProviderOf: provider.lastProviderOf }
    },
  },
  undrain: { read: 'drains', select: (drains, request) => findNamed(drains, request)?.since },
  setWeight: {
    read: 'applications',
    request: applicationOf,
    select(applications, request) {
      const provider = findProvider(applications, request)
      const lastProviderOf = request.weight === 0 ? provider?.lastProviderOf : []
      return provider && { weight: provider.weightOverride, lastProviderOf }
    },
  },
  resetWeight: {
    read: 'overrides',
    select: ({ weights }, request) => findNamed(weights, request)?.weight,
  },
  block: sameBlock,
  unblock: sameBlock,
  pause: samePause,
  resume: samePause,
  addInstance: sameInstance,
  removeInstance: sameInstance,
  setInstances: {
    read: 'instances',
    request: ({ name, values }) => ({ dataId: values.service ?? name, ...scopeOfRequest(values) }),
    select: (instances) =>
      instances.map(knownFieldsOf).toSorted((a, b) => (a.address < b.address ? -1 : 1)),
  },
})
