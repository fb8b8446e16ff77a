/** Talks to the cluster with the real `kubectl`. */
import { until } from '@settee/test-support/until'
import { runCommand } from './command.ts'

export interface Pod {
  readonly metadata: {
    readonly name: string
    readonly uid: string
    readonly creationTimestamp: string
  }
  readonly status: {
    readonly podIP?: string
    readonly containerStatuses?: readonly {
      readonly ready: boolean
      readonly restartCount: number
    }[]
  }
}

export const stepLimitMs: number = 6 * 60_000

export function kubectl(...words: readonly string[]): Promise<string> {
  return runCommand(['kubectl', ...words])
}

export async function apply(...items: readonly object[]): Promise<void> {
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items })
  await runCommand(['kubectl', 'apply', '--filename', '-'], { input })
}

/** @param level the pod security level that the namespace enforces. */
export async function createNamespace(name: string, level = 'restricted'): Promise<void> {
  const labels = { 'pod-security.kubernetes.io/enforce': level, 'settee-client': 'true' }
  await apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } })
  await waitUntil(`${name} has a service account`, () =>
    kubectl('--namespace', name, 'get', 'serviceaccount', 'default'),
  )
}

export async function listPods(namespace: string, selector: string): Promise<readonly Pod[]> {
  const json = await kubectl('-n', namespace, 'get', 'pods', '-l', selector, '-o', 'json')
  return (JSON.parse(json) as { items: Pod[] }).items
}

/** Returns the names of the pods. */
export function whenReady(namespace: string, selector: string, count: number): Promise<string[]> {
  return waitUntil(`${count} pods in ${namespace} are ready`, async () => {
    await kubectl('-n', namespace, 'wait', '--for=condition=Ready', 'pods', '-l', selector)
    const pods = await listPods(namespace, selector)
    return pods.length === count ? pods.map(({ metadata }) => metadata.name) : undefined
  })
}

export async function readSecret(namespace: string, name: string): Promise<Record<string, string>> {
  const json = await kubectl('-n', namespace, 'get', 'secret', name, '-o', 'json')
  const { data } = JSON.parse(json) as { data: Record<string, string> }
  const decode = (value: string): string => Buffer.from(value, 'base64').toString()
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, decode(value)]))
}

/** Repeats `check` until its result is truthy. A throw counts as "not yet". */
export function waitUntil<Value>(
  what: string,
  check: () => Value,
): Promise<NonNullable<Awaited<Value>>> {
  const timeoutMs = stepLimitMs - 10_000
  return until(check, { what, timeoutMs, intervalMs: 1000, retriesErrors: true })
}
