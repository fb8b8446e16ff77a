/** Starts a sidecar in the test's process, from a configuration as a user writes it. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { until } from '@settee/test-support/until'
import { resolveMeshDocument } from '../../src/config/document.ts'
import { Sidecar, type SidecarOptions } from '../../src/sidecar.ts'
import { silentLogger } from './sidecar.ts'

export async function startDocument(
  t: TestContext,
  document: object,
  options: Partial<SidecarOptions> = {},
) {
  const sidecar = new Sidecar({ name: 'test', log: silentLogger, ...options })
  // The last lines of a log would otherwise create the folder again after its removal.
  t.after(() => (sidecar.destroy(), sidecar.proxy.runtime.finishLogs?.()))
  const dir = createTemporaryFolder(t)
  const { config, notices } = resolveMeshDocument(document, dir)
  await sidecar.start(config)
  /** Waits until the file has at least `count` lines, and returns all. */
  const readLines = (name: string, count: number): Promise<string[]> =>
    until(() => {
      const path = join(dir, name)
      const lines = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []
      return lines.length >= count && lines
    })
  const portOf = (name: string): number => sidecar.listeners.portOf(name)!
  return { sidecar, dir, notices, readLines, portOf, port: portOf(config.listeners[0]!.name) }
}

/** An upstream on loopback, for which a busy test machine has time to connect. */
export function upstreamAt(port: number): object {
  return { endpoints: port, connectTimeoutMs: 20_000 }
}
