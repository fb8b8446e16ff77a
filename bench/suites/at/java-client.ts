/** Seata's own Java client in AT mode as a peer of the bench: the same UPDATE, in its own JVM. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { JavaClient } from '../../../interop/suites/seata/java-clients/java-client.ts'
import type { Figures } from '@settee/bench'
import { cpuUsOf } from '@settee/bench/usage'
import { poolSize, rowCount, updateSql, type Database, type Turn } from './databases.ts'

export const javaClientVersion = '2.6.0'

export interface JavaAtClient {
  measure(turn: Turn): Promise<Figures>
  stop(): Promise<void>
}

/** With the JVM's own choice of compiler and collector, and a log of warnings only. */
export async function startJavaAtClient(
  coordinator: string,
  { jdbcUrl, server: { user, password } }: Database,
): Promise<JavaAtClient> {
  const logFolder = await mkdtemp(join(tmpdir(), 'settee-bench-java-'))
  const client = await JavaClient.start({
    version: javaClientVersion,
    applicationId: 'bench-java',
    coordinator,
    logFolder,
    settings: {
      'client.rm.reportSuccessEnable': 'false',
      'org.slf4j.simpleLogger.defaultLogLevel': 'warn',
    },
    jvmArguments: ['-Xms512m', '-Xmx512m'],
  })
  const session = client.session('bench')
  await session.request('openPool', { url: jdbcUrl, user, password, size: poolSize })
  async function run(turn: Turn, durationMs: number): Promise<Readonly<Record<string, number>>> {
    const load = { sql: updateSql, rowCount, inFlight: turn.inFlight, durationMs }
    const figures = (await session.request('load', load)) as Record<string, number>
    await turn.settled()
    return figures
  }
  return {
    async measure(turn) {
      await run(turn, turn.warmUpMs)
      const databaseBeforeUs = turn.databaseCpuUs()
      const cpuBeforeUs = cpuUsOf(client.pid)
      const { count, elapsedMs, p50Ms, p99Ms } = await run(turn, turn.durationMs)
      const cpuUs = cpuUsOf(client.pid) - cpuBeforeUs
      return {
        opsPerSecond: (count! * 1000) / elapsedMs!,
        opsPerCpuSecond: (count! * 1e6) / cpuUs,
        cpuUsPerOp: cpuUs / count!,
        databaseCpuUsPerOp: (turn.databaseCpuUs() - databaseBeforeUs) / count!,
        p50Ms: p50Ms!,
        p99Ms: p99Ms!,
      }
    },
    async stop() {
      await client.stop()
      await rm(logFolder, { recursive: true })
    },
  }
}
