/** The HTTP routes with which tools list services, and all instances of a service. */
import { jsonAnswer, pageOf, resultAnswer, textOf } from '@settee/nacos/internal/server'
import type { Fields, NacosService } from '@settee/nacos/internal/server'
import { createServiceName, type ServiceName } from '../protocol/names.ts'
import { namespaceOf, readQuery, type Catalog } from './catalog.ts'
import { idOf } from './instances.ts'

export function createCatalogRoutes(catalog: Catalog): NacosService['routes'] {
  async function describeService(service: ServiceName): Promise<Fields> {
    const instances = catalog.listInstances(await catalog.read(service), '')
    return {
      name: service.name,
      groupName: service.group,
      clusterCount: new Set(instances.map(({ clusterName }) => clusterName)).size,
      ipCount: instances.length,
      healthyInstanceCount: instances.filter(({ healthy }) => healthy).length,
      triggerFlag: 'false',
    }
  }

  return {
    async 'GET /nacos/v1/ns/service/list'(fields) {
      const { count, names } = await catalog.listNames(fields)
      return jsonAnswer({ count, doms: names })
    },
    async 'GET /nacos/v2/ns/service/list'(fields) {
      const { count, names } = await catalog.listNames(fields)
      return resultAnswer({ count, services: names })
    },
    async 'GET /nacos/v1/ns/catalog/services'(fields) {
      const { namespace } = createServiceName('', '', namespaceOf(fields))
      const services = (await catalog.listServices(namespace))
        .filter(({ name }) => name.includes(textOf(fields['serviceNameParam'])))
        .filter(({ group }) => group.includes(textOf(fields['groupNameParam'])))
        .toSorted((one, other) =>
          `${one.group} ${one.name}` < `${other.group} ${other.name}` ? -1 : 1,
        )
      const { totalCount, pageItems } = pageOf(services, fields, describeService)
      return jsonAnswer({ count: totalCount, serviceList: await Promise.all(pageItems) })
    },
    /** Unlike the list for callers, it has the disabled instances too. */
    async 'GET /nacos/v1/ns/catalog/instances'(fields) {
      const { service, groupName, clusters } = readQuery(fields)
      const serviceName = `${groupName}@@${service.name}`
      const instances = catalog.listInstances(await catalog.read(service), clusters)
      const { totalCount, pageItems } = pageOf(instances, fields, (one) => {
        return { instanceId: `${idOf(one)}#${serviceName}`, ...one, serviceName }
      })
      return jsonAnswer({ list: pageItems, count: totalCount })
    },
  }
}
