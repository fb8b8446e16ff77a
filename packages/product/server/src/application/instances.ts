/**
 * Joins the two views of an application's instances: the processes that are connected for their
 * settings, and the providers in the registry. A process is usually in both.
 */
import type { ConnectedInstance } from '@settee/config/internal/module'
import type { Provider } from '@settee/registry/internal/api'
import { formatAddress, parseAddress } from '@settee/wire/internal'
import type { InstanceView, VersionView } from './api.ts'

/** Instances that need attention come first, and then the newest. */
export function joinInstances(
  processes: readonly ConnectedInstance[],
  providers: readonly Provider[],
): readonly InstanceView[] {
  const unpairedProviders = new Map(providers.map((provider) => [provider.address, provider]))
  const pairs = new Map<ConnectedInstance, Provider>()
  function pair(process: ConnectedInstance, provider: Provider | undefined): void {
    if (provider === undefined) return
    pairs.set(process, provider)
    unpairedProviders.delete(provider.address)
  }
  for (const process of processes) {
    const address = addressesOf(process).find((one) => unpairedProviders.has(one))
    pair(process, address === undefined ? undefined : unpairedProviders.get(address))
  }
  for (const process of processes.filter((one) => !pairs.has(one)))
    pair(
      process,
      unpairedProviders.values().find((provider) => isLikelySame(process, provider)),
    )
  return [
    ...processes.map((process) => describeProcess(process, pairs.get(process))),
    ...unpairedProviders.values().map(describeProvider),
  ].toSorted(
    (one, other) =>
      Number(isNotReady(other)) - Number(isNotReady(one)) ||
      (other.startedAt ?? 0) - (one.startedAt ?? 0),
  )
}

/** A process that listens on all interfaces publishes the IP address that it connects from. */
function addressesOf({ instance, status }: ConnectedInstance): readonly string[] {
  const ip = instance.ip.replace(/^\[(.*)\]$/, '$1')
  return (status?.listeners ?? []).flatMap((address) => {
    const port = parseAddress(address)?.port
    return port === undefined ? [] : [address, formatAddress(ip, port)]
  })
}

/**
 * For a process whose listeners are unknown, or that advertises another host. A process that is not
 * ready may not have registered yet, so it is not paired by this rule.
 */
function isLikelySame({ instance, status }: ConnectedInstance, provider: Provider): boolean {
  if (!provider.isSettee || provider.isKept || provider.version !== instance.version) return false
  const { host, port } = parseAddress(provider.address) ?? {}
  if (status === undefined) return host === instance.ip
  const hasSamePort = status.listeners.some((address) => parseAddress(address)?.port === port)
  return hasSamePort && status.notReadyReasons.length === 0
}

function describeProcess(process: ConnectedInstance, provider?: Provider): InstanceView {
  const { instance, status, statusProblem = '' } = process
  const { id, ip, version, zone, labels } = instance
  const notReadyReasons = status?.notReadyReasons ?? []
  const readiness = notReadyReasons.length === 0 ? 'ready' : 'notReady'
  return {
    id,
    address: provider?.address ?? ip,
    version,
    zone,
    labels,
    state: status === undefined || statusProblem !== '' ? 'connected' : readiness,
    notReadyReasons,
    reportProblem: statusProblem,
    isDrained: provider?.isDrained ?? false,
    ...findNoCallsReason(provider),
    startedAt: status?.startedAt ?? null,
    startupMs: status?.startup?.durationMs ?? null,
  }
}

function describeProvider(provider: Provider): InstanceView {
  const { address, version, zone, labels, isKept, isDrained } = provider
  return {
    id: address,
    address,
    version,
    zone,
    labels,
    state: isKept ? 'lost' : 'registered',
    notReadyReasons: [],
    reportProblem: '',
    isDrained,
    ...findNoCallsReason(provider),
    startedAt: null,
    startupMs: null,
  }
}

function findNoCallsReason(provider?: Provider): Pick<InstanceView, 'noCallsReason'> {
  if (provider?.isBlocked) return { noCallsReason: 'blocked' }
  return provider?.weight === 0 ? { noCallsReason: 'weightless' } : {}
}

function isNotReady({ state }: InstanceView): boolean {
  return state === 'notReady' || state === 'lost'
}

export function countInstances(instances: readonly InstanceView[]) {
  return {
    instanceCount: instances.length,
    readyCount: instances.filter(({ state }) => state === 'ready').length,
    notReadyCount: instances.filter(isNotReady).length,
    drainedCount: instances.filter(({ isDrained }) => isDrained).length,
  }
}

/** Returns the running versions, oldest first. */
export function groupByVersion(instances: readonly InstanceView[]): readonly VersionView[] {
  return Array.from(
    Map.groupBy(instances, ({ version }) => version),
    ([version, members]) => {
      const startTimes = members.flatMap(({ startedAt }) => startedAt ?? [])
      const since = startTimes.length === 0 ? null : startTimes.reduce((a, b) => Math.min(a, b))
      return { version, ...countInstances(members), since }
    },
  ).toSorted((one, other) => (one.since ?? 0) - (other.since ?? 0))
}
