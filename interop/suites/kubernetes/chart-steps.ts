/** What an operator does with a release of the chart, with any journal. */
import assert from 'node:assert/strict'
import { kubectl, waitUntil, type Pod } from './kubectl.ts'
import { releaseNamespace, type Release } from './release.ts'

/** @param flags values that must restart nothing. */
export async function upgradeInPlace(release: Release, ...flags: readonly string[]): Promise<void> {
  const before = await release.listPods()
  await release.upgrade(...flags)
  assert.deepEqual((await release.listPods()).map(uidOf), before.map(uidOf))
}

export async function deleteLeader(release: Release): Promise<string> {
  const leader = await release.whenHealthy()
  await kubectl('-n', releaseNamespace, 'delete', 'pod', leader)
  const successor = await release.whenHealthy()
  assert.notEqual(successor, leader)
  return `${successor} has taken over from ${leader}`
}

/** Changes a variable of the nodes, and checks that Helm has replaced each pod, the leader's last. */
export async function rollNodes(release: Release): Promise<string> {
  const leader = await release.whenHealthy()
  const before = new Set((await release.listPods()).map(uidOf))
  await release.upgrade('--set=env.SETTEE_CLUSTER_LEASE=4s')
  const pods = await release.listPods()
  assert.deepEqual(
    pods.filter((pod) => before.has(uidOf(pod))),
    [],
  )
  const order = pods
    .map(({ metadata }) => metadata)
    .toSorted((a, b) => Date.parse(a.creationTimestamp) - Date.parse(b.creationTimestamp))
    .map(({ name }) => name)
  assert.equal(order.at(-1), leader)
  await release.whenHealthy()
  return order.join(', then ')
}

/** An upgrade whose first node cannot start must fail, leave the others alone, and be reversible. */
export async function rollBackBadUpgrade(release: Release): Promise<void> {
  const before = new Set((await release.listPods()).map(uidOf))
  const flags = ['--set=env.SETTEE_CLUSTER_LEASE=never', '--set=upgrade.nodeTimeoutSeconds=30']
  await assert.rejects(release.upgrade(...flags), /UPGRADE FAILED/)
  const kept = (await release.listPods()).filter((pod) => before.has(uidOf(pod)))
  assert.equal(kept.length, before.size - 1)
  await release.get('mq/replicas')
  await release.rollBack()
  await release.whenHealthy()
}

export async function renewCertificates(release: Release): Promise<void> {
  const before = new Set(await release.readSerialNumbers())
  await upgradeInPlace(release, '--set=tls.renewal=1')
  await waitUntil('each node presents a new certificate', async () => {
    return (await release.readSerialNumbers()).every((serial) => !before.has(serial))
  })
  await release.whenHealthy()
}

/** Lets the CronJob fire every minute, and waits for its first backup. */
export async function takeBackup(release: Release): Promise<void> {
  await upgradeInPlace(release, '--set=backup.enabled=true', '--set=backup.schedule=* * * * *')
  const words = ['get', 'cronjob', `${release.name}-backup`]
  await waitUntil('the CronJob has succeeded', () =>
    kubectl('-n', releaseNamespace, ...words, '--output=jsonpath={.status.lastSuccessfulTime}'),
  )
}

export function assertNeverRestarted(pods: readonly Pod[]): void {
  for (const { metadata, status } of pods) {
    const counts = status.containerStatuses!.map(({ restartCount }) => restartCount)
    assert.deepEqual(counts, [0], `${metadata.name} was restarted`)
  }
}

function uidOf({ metadata }: Pod): string {
  return metadata.uid
}
