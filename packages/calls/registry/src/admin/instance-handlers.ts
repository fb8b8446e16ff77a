/** The handlers of static instances. */
import { bootError, type ApiHandlers } from '@settee/boot/internal'
import { differenceOf, type KeyChange } from '@settee/boot/internal/api'
import type { CheckedInstance, registryApi } from '../api.ts'
import { instanceAddressOf } from '../core/drains.ts'
import { badOption, registryError } from '../errors.ts'
import type { Target } from '../health/checker.ts'
import {
  describeMistake,
  instanceEntries,
  knownFieldsOf,
  type StaticInstance,
} from '../health/instance.ts'
import { dataInfoIdOf } from '../protocol/messages.ts'
import { createServiceName, dataInfoOf } from '../protocol/names.ts'
import type { OperatorState } from '../server/operator-state.ts'
import type { RegistryServer } from '../server/server.ts'
import { matching, nameOfRequest, quoteService } from './service-names.ts'

type Handlers = Pick<
  ApiHandlers<typeof registryApi.methods>,
  'instances' | 'addInstance' | 'removeInstance' | 'setInstances'
>

export function createInstanceHandlers(
  server: RegistryServer,
  { staticInstances, checker }: OperatorState,
): Handlers {
  return {
    instances(request) {
      const isWanted = matching(request)
      return checker.targets
        .filter(({ service }) => isWanted(service))
        .map((target) => describeTarget(server, target))
    },
    async addInstance({ dataId, namespace, group, ...instance }, call) {
      checkInstance(instance)
      const service = createServiceName(dataId, group, namespace)
      await staticInstances.replace(service, call, ({ instances }) => {
        const address = instanceAddressOf(instance.address)
        if (instances.every((one) => instanceAddressOf(one.address) !== address))
          return [...instances, instance]
        const message = `${quoteService(service)} already has a static instance at "${address}"; remove it first, or change it with settee apply`
        throw registryError('SETTEE_REGISTRY_CHANGE_REFUSED', message)
      })
      const scope = { dataId, namespace: service.namespace, group: service.group }
      call.describe({
        message: `added the static instance ${instance.address} of ${quoteService(service)}`,
        ...differenceOf(compare([], [instance])),
        undo: { method: 'removeInstance', request: { ...scope, address: instance.address } },
      })
      return {}
    },
    async removeInstance({ address, ...request }, call) {
      const service = nameOfRequest(request)
      const before = await staticInstances.remove(service, address, call)
      if (before === undefined) {
        const message = `${quoteService(service)} has no static instance at "${address}"; see settee registry instances`
        throw bootError('SETTEE_HTTP_NOT_FOUND', message)
      }
      call.describe({
        message: `removed the static instance ${before.address} of ${quoteService(service)}`,
        ...differenceOf(compare([before], [])),
        undo: { method: 'addInstance', request: { ...request, ...knownFieldsOf(before) } },
      })
      return {}
    },
    async setInstances({ name, values, ifVersion, dryRun }, call) {
      for (const instance of values.instances) checkInstance(instance)
      const service = createServiceName(values.service ?? name, values.group, values.namespace)
      const result = await staticInstances.replace(service, { ...call, dryRun }, ({ version }) => {
        if ((ifVersion ?? version) === version) return values.instances
        const message = `the static instances of ${quoteService(service)} have version ${version}, not ${ifVersion}; read them again`
        throw registryError('SETTEE_REGISTRY_CHANGE_REFUSED', message)
      })
      const { before, after, version } = result
      const changes = compare(before, after)
      const oldValues = { ...values, instances: before.map(knownFieldsOf) }
      const subject = `the static instances of ${quoteService(service)}`
      call.describe(
        changes.length === 0
          ? { message: `left ${subject} unchanged` }
          : {
              message: `set ${subject}`,
              ...differenceOf(changes),
              undo: { method: 'setInstances', request: { name, values: oldValues } },
            },
      )
      return { version, changes }
    },
  }
}

function checkInstance(instance: StaticInstance): void {
  const mistake = describeMistake(instance)
  if (mistake !== undefined) throw badOption(`static instance "${instance.address}": ${mistake}`)
}

function describeTarget({ data, overrides }: RegistryServer, target: Target): CheckedInstance {
  const { service, id, instance, state, since, lastError } = target
  const publisher = data.get(dataInfoIdOf(dataInfoOf(service)))?.publishers.get(id)
  let listing: CheckedInstance['listing'] = publisher ? 'listed' : 'unlisted'
  if (publisher?.isKept) listing = 'kept'
  if (publisher?.isDrained)
    listing = overrides.isDrained(publisher.register) ? 'drained' : 'blocked'
  const { name: dataId, namespace, group } = service
  return { dataId, namespace, group, ...knownFieldsOf(instance), state, since, lastError, listing }
}

function compare(before: readonly StaticInstance[], after: readonly StaticInstance[]): KeyChange[] {
  const [oldTexts, newTexts] = [textsOf(before), textsOf(after)]
  return [...new Set([...oldTexts.keys(), ...newTexts.keys()])]
    .map((key) => ({ key, before: oldTexts.get(key) ?? null, after: newTexts.get(key) ?? null }))
    .filter((change) => change.before !== change.after)
}

/** Describes each instance by its check, and by the fields that differ from their defaults. */
function textsOf(instances: readonly StaticInstance[]): Map<string, string> {
  return new Map(
    instances.map((instance) => {
      const key = instanceAddressOf(instance.address)
      const defaultOf = (field: string): unknown =>
        (instanceEntries[field as keyof StaticInstance] as { default?: unknown }).default ?? key
      const fields = Object.entries(knownFieldsOf(instance)).filter(
        ([field, value]) =>
          field === 'check' || JSON.stringify(value) !== JSON.stringify(defaultOf(field)),
      )
      return [key, JSON.stringify(Object.fromEntries(fields))]
    }),
  )
}
