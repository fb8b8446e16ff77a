/**
 * Global transactions with a Java and a TypeScript branch, on Settee's coordinator and on Seata's.
 * Both use the same locks, and each can roll back the other's changes.
 */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startDatabases } from '@settee/interop/databases'
import type { TestSetOptions } from '@settee/interop/suite'
import type { Report } from '@settee/interop/report'
import { clientVersions } from '../java-clients/java-client.ts'
import { checkColumns } from './column-checks.ts'
import { checkOutcomes } from './outcome-checks.ts'
import { MixedCluster, startMixedCoordinator, type MixedOptions } from './test-cluster.ts'
import { checkTcc } from './tcc-checks.ts'

export async function runTestSet(report: Report, { short }: TestSetOptions): Promise<void> {
  const logFolder = await mkdtemp(join(tmpdir(), 'settee-interop-mixed-'))
  report.note(`logs of the Java clients in the mixed test set: ${logFolder}`)
  const servers = await startDatabases()
  try {
    for (const kind of ['settee', 'seata-server'] as const) {
      const coordinator = await startMixedCoordinator(kind)
      try {
        for (const version of short ? clientVersions.slice(-1) : clientVersions) {
          await checkVersion({ coordinator, version, servers, logFolder, report }, short)
        }
      } finally {
        await coordinator.stop()
      }
    }
  } finally {
    await servers.stop()
  }
}

async function checkVersion(options: MixedOptions, short: boolean): Promise<void> {
  const { coordinator, version, report } = options
  const cluster = await MixedCluster.open(options)
  try {
    for (const database of cluster.databases) {
      const group = report.group(
        `${coordinator.kind} with Java ${version} and TypeScript, ${database.kind}`,
      )
      await checkOutcomes(group, cluster, database)
      // The undo logs do not depend on the coordinator.
      if (coordinator.kind === 'settee' && !short) await checkColumns(group, cluster, database)
    }
    if (version !== '1.5.2') await checkTcc(options, cluster)
  } finally {
    await cluster.stop()
  }
}
