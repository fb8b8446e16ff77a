/** What the registry shows to people, on the console and the command line. */
import type { ShownBy } from '@settee/boot/api'
import { defineContract, method } from '@settee/kit/contract'
import * as v from 'valibot'

export const ServiceSummary = v.object({
  /** `interface:version[:uniqueId]@protocol`. */
  dataId: v.string(),
  group: v.string(),
  endpointCount: v.number(),
  /** Those of the endpoints that mass-offline protection keeps. */
  keptCount: v.number(),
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
  /** It has vanished with many others, and may or may not live. */
  isKept: v.boolean(),
  /** What the provider has announced besides, such as its weight. */
  attributes: v.record(v.string(), v.string()),
})
export type Endpoint = ShownBy<typeof Endpoint>

export const Subscriber = v.object({
  address: v.string(),
  application: v.string(),
  zone: v.string(),
  /** Version of the list that it has. */
  pushedVersion: v.number(),
})
export type Subscriber = ShownBy<typeof Subscriber>

export const ServiceDetail = v.object({
  ...ServiceSummary.entries,
  endpoints: v.array(Endpoint),
  subscribers: v.array(Subscriber),
})
export type ServiceDetail = ShownBy<typeof ServiceDetail>

const OfService = v.object({
  dataId: v.pipe(v.string(), v.description('Its whole name, such as shop.Orders:1.0@DEFAULT.')),
})

export const registryApi = defineContract('settee.Registry', {
  services: method({
    http: 'GET /services',
    summary: 'All services, by name.',
    request: v.object({}),
    response: v.array(ServiceSummary),
  }),
  service: method({
    http: 'GET /services/:dataId',
    summary: 'One service: who provides it and who uses it.',
    request: OfService,
    response: ServiceDetail,
  }),
  release: method({
    http: 'POST /services/:dataId/release',
    summary: 'Drops the vanished endpoints that mass-offline protection keeps of a service.',
    request: OfService,
    response: v.object({ releasedCount: v.number() }),
  }),
})
