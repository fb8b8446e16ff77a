/** The HTTP routes that concern the whole server: its health, and its namespaces. */
import { jsonAnswer, resultAnswer } from './answers.ts'
import type { HttpAnswer, HttpCall, NacosService } from './service.ts'

const up = { status: 'UP' }
/** Nacos shows this limit of documents for every namespace, and by default does not enforce it. */
const quota = 200

/**
 * These paths need no login. A server that listens is ready, even while its lists are incomplete,
 * because providers must reach it to complete them.
 */
export const healthAnswers: ReadonlyMap<string, HttpAnswer> = new Map([
  ['/nacos/actuator/health', jsonAnswer(up)],
  ['/nacos/v1/ns/operator/metrics', jsonAnswer(up)],
  ['/nacos/v2/ns/operator/metrics', resultAnswer(up)],
  ...['liveness', 'readiness'].flatMap((probe): [string, HttpAnswer][] => [
    [`/nacos/v1/console/health/${probe}`, { text: 'OK' }],
    [`/nacos/v2/console/health/${probe}`, resultAnswer('ok')],
    [`/nacos/v3/admin/core/state/${probe}`, resultAnswer('ok')],
  ]),
])

/** A namespace needs no setup, so the list has those that are in use. */
export function createNamespaceRoutes(services: readonly NacosService[]): NacosService['routes'] {
  function list({ caller }: HttpCall) {
    const counts = new Map([['', 0]])
    for (const service of services) {
      for (const [id, count] of service.listNamespaces?.(caller) ?? [])
        counts.set(id, (counts.get(id) ?? 0) + count)
    }
    return [...counts.keys()].toSorted().map((namespace) => ({
      namespace,
      namespaceShowName: namespace || 'public',
      namespaceDesc: namespace === '' ? 'Default Namespace' : '',
      quota,
      configCount: counts.get(namespace),
      type: namespace === '' ? 0 : 2,
    }))
  }
  return {
    'GET /nacos/v1/console/namespaces': (_fields, call) =>
      jsonAnswer({ code: 200, message: null, data: list(call) }),
    'GET /nacos/v2/console/namespace/list': (_fields, call) => resultAnswer(list(call)),
  }
}
