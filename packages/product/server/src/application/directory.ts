/**
 * Finds the applications and their instances. Settings and the registry know the namespace of an
 * instance. The queue, the scheduler and traces know only names.
 */
import type { ApplicationRow as SettingsSummary } from '@settee/config/internal/api'
import type { ConnectedInstance } from '@settee/config/internal/module'
import type { Provider, RegisteredApplication } from '@settee/registry/internal/api'
import type { ApplicationStatus } from './api.ts'
import { collectIncidents } from './incidents.ts'
import { countInstances, groupByVersion, joinInstances } from './instances.ts'
import type { Sources } from './sources.ts'

const defaultNamespace = 'default'

export interface Application {
  readonly application: string
  readonly namespace: string
  readonly processes: ConnectedInstance[]
  readonly providers: Provider[]
  settings: SettingsSummary | null
}

export class Directory {
  /** Null if the registry cannot be read. */
  readonly registered: readonly RegisteredApplication[] | null
  /** By name, then by namespace. */
  readonly #applications = new Map<string, Map<string, Application>>()

  /** @param only the name of one application; undefined reads all. */
  static async read(sources: Sources, only?: string): Promise<Directory> {
    const [settingsRows, registered] = await Promise.all([
      sources.read('config', 'applications'),
      sources.read('registry', 'applications', { application: only }),
    ])
    const directory = new Directory(registered)
    for (const row of settingsRows ?? [])
      directory.#add(row.application, row.namespace).settings = row
    for (const process of sources.connectedInstances)
      directory.#add(process.instance.name, process.instance.namespace).processes.push(process)
    for (const { application, providers } of registered ?? []) {
      for (const provider of providers)
        directory.#add(application, provider.namespace || defaultNamespace).providers.push(provider)
      directory.addName(application)
    }
    return directory
  }

  private constructor(registered: readonly RegisteredApplication[] | null) {
    this.registered = registered
  }

  /** Sorted by name and namespace. A client that has no application name is not listed. */
  get all(): readonly Application[] {
    return [...this.#applications.keys()]
      .filter((name) => name !== '')
      .toSorted()
      .flatMap((name) => this.namespacesOf(name).map((namespace) => this.find(name, namespace)))
  }

  /** Adds an application whose namespace is unknown, unless its name is already known. */
  addName(name: string): void {
    if (!this.#applications.has(name)) this.#add(name, defaultNamespace)
  }

  namespacesOf(name: string): readonly string[] {
    return [...(this.#applications.get(name)?.keys() ?? [])].toSorted()
  }

  /** An unknown application is returned without instances, because old records may still name it. */
  find(name: string, namespace?: string): Application {
    const namespaces = this.namespacesOf(name)
    const chosen =
      namespace ??
      (namespaces.includes(defaultNamespace) ? undefined : namespaces[0]) ??
      defaultNamespace
    return this.#applications.get(name)?.get(chosen) ?? createApplication(name, chosen)
  }

  #add(name: string, namespace: string): Application {
    const namespaces = this.#applications.get(name) ?? new Map<string, Application>()
    if (!namespaces.has(namespace))
      this.#applications.set(name, namespaces.set(namespace, createApplication(name, namespace)))
    return namespaces.get(namespace)!
  }
}

function createApplication(application: string, namespace: string): Application {
  return { application, namespace, processes: [], providers: [], settings: null }
}

export function describeStatus({
  application,
  namespace,
  processes,
  providers,
}: Application): Omit<ApplicationStatus, 'otherNamespaces' | 'unreadable'> {
  const instances = joinInstances(processes, providers)
  const incidents = collectIncidents(processes)
  return {
    application,
    namespace,
    ...countInstances(instances),
    versions: groupByVersion(instances),
    incidentCount: incidents.length,
    instances,
    incidents,
  }
}
