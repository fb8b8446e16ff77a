/**
 * Dubbo's metadata service, from which a caller learns the services of an application's instance.
 * Its group is the name of the application.
 */
import type { MetadataInfo, MetadataRequest } from '@settee/discovery/internal'
import { java } from '@settee/hessian/internal'
import { defineContract, openGuard, silentMeter } from '@settee/kit/internal'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import type { RpcClient } from '../client/client-types.ts'
import { FilterChain } from '../filters.ts'
import { javaMethod } from '../java/method.ts'
import { protoMessage } from '../proto/message.ts'
import { protoMethod } from '../proto/method.ts'
import { createServedMethods, type ServingOptions } from '../server/served-methods.ts'
import { ServedService, type ServedServices } from '../server/served-services.ts'

const serviceName = 'org.apache.dubbo.metadata.MetadataService'
const className = 'org.apache.dubbo.metadata.MetadataInfo'
/** A caller may ask for a revision that the instance has just replaced. */
const maxRevisions = 16
/** The time for one request, including its connection, as in Dubbo. */
export const timeoutMs = 5000
const text = java.nullable(java.string)
const serviceType = java.bean(`${className}$ServiceInfo`, {
  name: text,
  group: text,
  version: text,
  protocol: text,
  port: java.int,
  path: text,
  params: java.nullable(java.stringMap(text)),
})
const infoType = java.bean(className, {
  app: text,
  revision: text,
  services: java.stringMap(serviceType),
})
const hessianMethods = {
  getMetadataInfo: javaMethod({ parameters: [java.string], returns: java.nullable(infoType) }),
}

type ServiceV2 = Omit<MetadataInfo['services'][string], 'params'> & { params: Map<string, string> }
type InfoV2 = Omit<MetadataInfo, 'services'> & { services: Map<string, ServiceV2> }

const serviceMessage = protoMessage<ServiceV2>('org.apache.dubbo.metadata.ServiceInfoV2', () => ({
  name: { number: 1, type: 'string' },
  group: { number: 2, type: 'string' },
  version: { number: 3, type: 'string' },
  protocol: { number: 4, type: 'string' },
  port: { number: 5, type: 'int32' },
  path: { number: 6, type: 'string' },
  params: { number: 7, type: 'string', key: 'string' },
}))
const protobufMethods = {
  GetMetadataInfo: protoMethod({
    request: protoMessage<{ revision: string }>(
      'org.apache.dubbo.metadata.MetadataRequest',
      () => ({ revision: { number: 1, type: 'string' } }),
    ),
    response: protoMessage<InfoV2>('org.apache.dubbo.metadata.MetadataInfoV2', () => ({
      app: { number: 1, type: 'string' },
      revision: { number: 2, type: 'string' },
      services: { number: 3, type: serviceMessage, key: 'string' },
    })),
  }),
}

/**
 * Serves version 1.0.0 of the service, which every release of Dubbo 3 can call. The application's
 * filters and limits do not apply, because Dubbo sends none of its attachments with this call.
 * @returns a function that adds a revision.
 */
export function serveMetadata({
  services,
  clock,
  report,
}: Pick<ServingOptions, 'clock' | 'report'> & { readonly services: ServedServices }): (
  info: MetadataInfo,
) => void {
  const revisions = createLruCache<string, MetadataInfo>(maxRevisions)
  const handlers = { getMetadataInfo: (revision: string) => toJava(revisions.peek(revision)) }
  return (info) => {
    const { app: application, revision } = info
    revisions.set(revision, info)
    const id = { version: '1.0.0', uniqueId: application }
    const contract = defineContract(serviceName, hessianMethods, id)
    if (services.get(contract.serviceName) !== undefined) return
    const filters = new FilterChain(contract.serviceName)
    const options = { application, filters, guard: openGuard, meter: silentMeter, clock, report }
    services.addBuiltIn(
      new ServedService(contract, createServedMethods(contract, handlers, options)),
    )
  }
}

/** Dubbo compares an absent version or group with null in some places. */
function toJava(info: MetadataInfo | undefined): unknown {
  if (info === undefined) return null
  const entries = Object.entries(info.services).map(([key, service]) => [
    key,
    { ...service, group: service.group || null, version: service.version || null },
  ])
  return { ...info, services: Object.fromEntries(entries) }
}

/** Makes the call with `rpc`, which must not be shared, and closes it. */
export async function fetchMetadata(
  rpc: RpcClient,
  { application, revision, url, version }: MetadataRequest,
  signal: AbortSignal,
): Promise<unknown> {
  const id = { version, uniqueId: application }
  const target = { addresses: [url] }
  const options = { signal, timeoutMs }
  try {
    if (version === '1.0.0') {
      const service = rpc.client(defineContract(serviceName, hessianMethods, id), target)
      return await service.getMetadataInfo(revision, options)
    }
    const service = rpc.client(defineContract(`${serviceName}V2`, protobufMethods, id), target)
    const info = await service.GetMetadataInfo({ revision }, options)
    const entries = Array.from(info.services, ([key, one]) => [
      key,
      { ...one, params: Object.fromEntries(one.params) },
    ])
    return { ...info, services: Object.fromEntries(entries) }
  } finally {
    rpc.close()
  }
}
