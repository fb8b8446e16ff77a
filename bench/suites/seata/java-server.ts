/** The original Seata server as a process of the bench: its CPU time includes all JVM threads. */
import { cpuUsOf } from '@settee/bench/usage'
import { messageOf } from '@settee/kit'
import { seataServerVersion, startSeataServer } from '../../../interop/suites/seata/seata-server.ts'
import type { BenchProcess } from '@settee/bench'

export { seataServerVersion }

/**
 * Uses the file store with asynchronous flush, and the JVM's default compiler and collector.
 * @param isQuiet logs only warnings; by default the server logs each transaction.
 * @param store the settings of another store.
 * @throws if Java or Maven is missing, or the server's jars cannot be downloaded.
 */
export async function startJavaServer(
  isQuiet: boolean,
  store: Readonly<Record<string, string>> = {},
): Promise<BenchProcess & { readonly log: () => string }> {
  const server = await startSeataServer({
    jvmOptions: ['-Xmx1g', '-Xms1g'],
    properties: { ...store, ...(isQuiet && { 'logging.level.root': 'warn' }) },
  }).catch((error: unknown) => {
    throw new Error(
      `The peer of this bench, seata-server ${seataServerVersion}, cannot run: ${messageOf(error)}`,
      { cause: error },
    )
  })
  return {
    ready: server.address,
    cpuUs: () => Promise.resolve(cpuUsOf(server.pid)),
    log: server.log,
    stop: () => server.stop(),
  }
}
