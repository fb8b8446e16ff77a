/** The registry's admin API, which the console and the command line use. */
import { requestFields, type ShownBy } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

export const ServiceSummary = v.object({
  /** `interface:version[:uniqueId]@protocol`. */
  dataId: v.string(),
  group: v.string(),
  endpointCount: v.number(),
  /** The number of endpoints that only mass-offline protection keeps in the list. */
  keptCount: v.number(),
  /** The number of endpoints that are drained, and so are not pushed to subscribers. */
  drainedCount: v.number(),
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
})
export type Subscriber = ShownBy<typeof Subscriber>

export const ServiceDetail = v.object({
  ...ServiceSummary.entries,
  endpoints: v.array(Endpoint),
  subscribers: v.array(Subscriber),
})
export type ServiceDetail = ShownBy<typeof ServiceDetail>

/** An instance of an application that provides services. */
export const Provider = v.object({
  ...v.omit(Endpoint, ['application', 'attributes']).entries,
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
  application: requestFields.text('Name of the application, such as stock.', 1024),
  address: requestFields.text('Address of the instance, such as 10.0.0.7:12200.', 1024),
}

export const Drain = v.object({
  ...instanceFields,
  since: v.number(),
  by: v.string(),
  /** Whether a provider is registered at this address now. The drain also applies to later ones. */
  isRegistered: v.boolean(),
})
export type Drain = ShownBy<typeof Drain>

const ServiceRequest = v.object({
  dataId: v.pipe(
    v.string(),
    v.description('The full service name, such as shop.Orders:1.0@DEFAULT.'),
  ),
})

export const registryApi = defineContract('settee.Registry', {
  services: method({
    http: 'GET /services',
    summary: 'List all services, sorted by name.',
    request: v.object({}),
    response: v.array(ServiceSummary),
  }),
  service: method({
    http: 'GET /services/:dataId',
    summary: 'Show the providers and subscribers of a service.',
    request: ServiceRequest,
    response: ServiceDetail,
  }),
  release: method({
    http: 'POST /services/:dataId/release',
    summary: 'Remove the lost endpoints that mass-offline protection keeps for a service.',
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
    request: v.object({}),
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
    response: v.object({ ...instanceFields, unserved: v.array(v.string()) }),
  }),
  undrain: method({
    http: 'POST /undrain',
    summary: 'Return a drained instance to the provider lists.',
    request: v.object(instanceFields),
    response: v.object(instanceFields),
  }),
})
