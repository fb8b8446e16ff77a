/** The handlers of the admin API of applications. */
import {
  bootError,
  withCurrentReverts,
  type ApiHandlers,
  type AppContext,
  type Change,
} from '@settee/boot/internal'
import { settingsGroup } from '@settee/config/internal/api'
import { nearestOf } from '@settee/kit/internal'
import { applicationsOfGroup, isGroupOf } from '@settee/mq/internal/api'
import type { ServiceMap } from '@settee/observe/internal/api'
import {
  instancePageSize,
  type applicationApi,
  type ApplicationRow,
  type ApplicationStatus,
} from './api.ts'
import { describeStatus, Directory, type Application } from './directory.ts'
import { Sources } from './sources.ts'

type Handlers = ApiHandlers<typeof applicationApi.methods>
type Work = Awaited<ReturnType<typeof readWork>>

/** The largest page of the scheduler's lists. */
const limit = 500

export function createHandlers(ctx: AppContext): Handlers {
  async function lookUp(request: { application: string; namespace?: string | undefined }) {
    const sources = new Sources(ctx)
    const directory = await Directory.read(sources, request.application)
    return { sources, directory, found: directory.find(request.application, request.namespace) }
  }
  return {
    async list() {
      const sources = new Sources(ctx)
      const { directory, map } = await readAll(sources)
      const { name, namespace } = ctx.identity
      const items = directory.all
        .filter((one) => one.application !== name || one.namespace !== namespace)
        .map((one): ApplicationRow => {
          const { instances: _instances, incidents: _incidents, ...summary } = describeStatus(one)
          return { ...summary, traffic: trafficOf(map, one.application) }
        })
      return { items, unreadable: sources.unreadable }
    },
    async instances(request) {
      const { sources, directory, found } = await lookUp(request)
      return statusOf(found, directory, sources, request.skip)
    },
    async show({ application, namespace, skip }) {
      const sources = new Sources(ctx)
      const { directory, map } = await readAll(sources)
      const found = directory.find(application, namespace)
      const work = await readWork(sources, directory, found)
      const resources = await sources.read('guard', 'resources')
      const hasWork = [work.consumers, work.jobs, work.sagas, work.workflows].some(
        (list) => list?.length,
      )
      if (hasWork) directory.addName(application)
      // If a module cannot be read, the application may exist.
      if (sources.unreadable.length === 0) requireKnown(directory, found)
      return {
        ...statusOf(found, directory, sources, skip),
        traffic: trafficOf(map, application),
        ...work,
        limits:
          resources?.filter(
            (one) => one.application === application && one.namespace === found.namespace,
          ) ?? null,
        settings: found.settings,
      }
    },
    startup: async (request) => findStartup((await lookUp(request)).found, request.instance),
    async changes(request) {
      const { sources, directory, found } = await lookUp(request)
      const concerns = createChangeFilter(found, await readWork(sources, directory, found))
      const items = ctx.changes
        .list(Infinity, request.before)
        .filter(concerns)
        .slice(0, request.limit)
      return { items: await withCurrentReverts(ctx, items), unreadable: sources.unreadable }
    },
  }
}

/** Also finds the applications that only consume messages, run jobs or send traces. */
async function readAll(sources: Sources) {
  const [directory, map, groups, workers] = await Promise.all([
    Directory.read(sources),
    sources.read('observe', 'map'),
    sources.read('mq', 'lag'),
    sources.read('job', 'workers', { limit }),
  ])
  // Traces count the services beyond their limit together, under a name that is no application.
  for (const { name, callCount } of map?.services ?? [])
    if (callCount > 0 && name !== '(others)') directory.addName(name)
  // The name of a consumer holds only the first 64 characters of a longer application name.
  for (const name of groups?.flatMap(applicationsOfGroup) ?? [])
    if (name.length < 64) directory.addName(name)
  for (const { app } of workers?.items ?? []) directory.addName(app)
  return { directory, map }
}

async function readWork(sources: Sources, { registered }: Directory, { application }: Application) {
  const [groups, jobList, definitions, workflows] = await Promise.all([
    sources.read('mq', 'lag'),
    sources.read('job', 'list', { match: application.slice(0, 200), limit, spanMs: 0 }),
    sources.read('saga', 'definitions'),
    sources.read('workflow', 'definitions'),
  ])
  const contracts = registered?.find((one) => one.application === application)
  return {
    served: registered && (contracts?.served ?? []),
    called: registered && (contracts?.called ?? []),
    consumers: groups?.filter((group) => isGroupOf(application, group)) ?? null,
    jobs: jobList?.items.filter(({ app }) => app === application) ?? null,
    hasMoreJobs: jobList !== null && jobList.count > jobList.items.length,
    sagas: definitions?.filter(({ app }) => app === application) ?? null,
    workflows: workflows?.filter(({ app }) => app === application) ?? null,
  }
}

function statusOf(
  found: Application,
  directory: Directory,
  sources: Sources,
  skip: number,
): ApplicationStatus {
  const namespaces = directory.namespacesOf(found.application)
  const otherNamespaces = namespaces.filter((namespace) => namespace !== found.namespace)
  const status = describeStatus(found)
  const instances = status.instances.slice(skip, skip + instancePageSize)
  return { ...status, instances, otherNamespaces, unreadable: sources.unreadable }
}

function trafficOf(map: ServiceMap | null, application: string): ApplicationRow['traffic'] {
  const service = map?.services.find(({ name }) => name === application)
  if (map === null || service === undefined || service.callCount === 0) return null
  const { callCount, errorCount, p99Ms } = service
  return { windowMs: map.windowMs, callCount, errorCount, p99Ms }
}

function requireKnown(directory: Directory, { application, namespace }: Application): void {
  const namespaces = directory.namespacesOf(application)
  if (namespaces.includes(namespace)) return
  if (namespaces.length > 0) {
    const known = namespaces.map((one) => `"${one}"`).join(', ')
    throw notFound(`there is no application "${application}" in "${namespace}", only in ${known}`)
  }
  const nearestName = nearestOf(
    application,
    directory.all.map((one) => one.application),
  )
  const advice =
    nearestName === undefined ? 'see settee application list' : `did you mean "${nearestName}"?`
  throw notFound(`there is no application "${application}"; ${advice}`)
}

function findStartup({ application, processes }: Application, id: string | undefined) {
  const newest = processes
    .filter(({ instance, status }) => status?.startup && (id ?? instance.id) === instance.id)
    .toSorted((one, other) => one.status!.startedAt - other.status!.startedAt)
    .at(-1)
  if (newest !== undefined) return { instance: newest.instance.id, ...newest.status!.startup! }
  throw notFound(
    `no running instance ${id === undefined ? '' : `"${id}" `}of "${application}" has reported its start; an instance reports it when the start has ended`,
  )
}

/** A change concerns an application if its request names the application or something that it runs. */
function createChangeFilter({ application, namespace }: Application, work: Work) {
  const dataIds = new Set<unknown>(work.served?.map(({ dataId }) => dataId))
  const jobs = new Set<unknown>(work.jobs?.map(({ job }) => job))
  const definitions = new Set([
    ...(work.sagas ?? []).map(({ saga }) => `saga ${saga}`),
    ...(work.workflows ?? []).map(({ workflow }) => `workflow ${workflow}`),
  ])
  return ({ module, request }: Change): boolean => {
    // The namespace of a request to the registry is not that of the application.
    if (module === 'registry')
      return request['application'] === application || dataIds.has(request['dataId'])
    if ((request['namespace'] ?? namespace) !== namespace) return false
    if (request['application'] === application || request['app'] === application) return true
    const { dataId, group, topic, job } = request
    if (module === 'config') return dataId === application && group === settingsGroup
    if (module === 'job') return jobs.has(job)
    // A saga or workflow is named with or without its version.
    if (definitions.has(`${module} ${String(request[module]).split('@')[0]}`)) return true
    const isOwnGroup = work.consumers?.some((one) => one.topic === topic && one.group === group)
    return module === 'mq' && (group === application || isOwnGroup === true)
  }
}

function notFound(message: string): Error {
  return bootError('SETTEE_HTTP_NOT_FOUND', message)
}
