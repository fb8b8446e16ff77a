/** Installs the peers, and starts the application of a system. */
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { startProcess, type NodeProcess } from '@settee/bench'
import { installPeers } from '@settee/bench/install-peers'
import { isolateCommand } from '@settee/interop/network'
import { installConda } from '@settee/test-support/install'
import type { Ready } from './application.ts'

export interface System extends Ready {
  readonly ours: boolean
  readonly application: NodeProcess
}

export const systemNames: readonly string[] = ['settee', 'restate', 'dbos', 'temporal']

const peers = join(import.meta.dirname, '../../peers/workflow')

export async function startSystem(stack: AsyncDisposableStack, name: string): Promise<System> {
  const ours = name === 'settee'
  if (!ours) installPeers(peers)
  const programs = name === 'temporal' ? [await installTemporal()] : []
  const { path } = stack.use(await mkdtempDisposable(join(tmpdir(), `settee-bench-${name}-`)))
  const module = pathToFileURL(join(ours ? import.meta.dirname : peers, `${name}-process.ts`))
  // Restate tries to reach the internet even with its telemetry off. Both servers have fixed ports.
  const isIsolated = name === 'restate' || name === 'temporal'
  const node = isIsolated ? isolateCommand([process.execPath]) : undefined
  const application = await startProcess(module, [path, ...programs], [], node)
  stack.defer(async () => {
    await application.ask('stop')
    await application.stop()
  })
  return { ...(application.ready as Ready), ours, application }
}

async function installTemporal(): Promise<string> {
  try {
    const prefix = await installConda(join(peers, 'target'), 'temporalio-cli=1.7.0')
    return join(prefix, 'bin', 'temporal')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    const advice = 'install it, or name the other systems: workflow restate dbos'
    throw new Error(`Temporal's server is installed with micromamba; ${advice}`, { cause: error })
  }
}
