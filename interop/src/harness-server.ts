/** An original server that speaks HTTP, as a child process. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { eventually } from './harness-report.ts'

/** Its first start on a busy machine takes most of a minute. */
const startTimeoutMs = 120_000

/** Resolves when `healthUrl` answers; the process ends with `stack`. */
export async function startServer(
  stack: AsyncDisposableStack,
  healthUrl: string,
  program: string,
  argv: readonly string[],
): Promise<void> {
  const child = spawn(program, argv, { stdio: 'ignore' })
  await once(child, 'spawn')
  const exited = once(child, 'exit')
  const kill = (): void => void child.kill('SIGKILL')
  process.once('exit', kill)
  stack.defer(async () => {
    process.off('exit', kill)
    kill()
    await exited
  })
  const isReady = (): Promise<boolean> => {
    if (child.exitCode !== null) throw new Error(`it has ended: ${program} ${argv.join(' ')}`)
    return isUp(healthUrl)
  }
  await eventually(`${healthUrl} answers`, isReady, startTimeoutMs)
}

async function isUp(url: string): Promise<boolean> {
  try {
    return (await fetch(url)).ok
  } catch {
    return false
  }
}

export async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const { port } = probe.address() as AddressInfo
  probe.close()
  await once(probe, 'close')
  return port
}
