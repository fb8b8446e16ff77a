/** Explains why a test process has not ended after its last test. */
import { spawnSync, type ChildProcess } from 'node:child_process'

const debuggerLimitMs = 30_000

/** @param resources what the process has reported as open, or undefined if no report came. */
export function explainLingering(
  child: ChildProcess,
  resources: readonly string[] | undefined,
): string {
  if (child.exitCode !== null || child.signalCode !== null)
    return 'it has exited, but a process that it started still holds its output'
  if (resources === undefined) return `its main thread is blocked${readStack(child.pid!)}`
  return `left open: ${resources.join(', ')} (its own output is a PipeWrap too)`
}

/**
 * Returns the native stack of the main thread, or nothing without gdb. It distinguishes an endless
 * loop, a worker thread that does not end, and a deadlock in Node's shutdown (nodejs/node#54918).
 */
function readStack(pid: number): string {
  const args = ['-nx', '-batch', '-readnever', '-p', String(pid), '-ex', 'backtrace 12']
  const { stdout } = spawnSync('gdb', args, { encoding: 'utf8', timeout: debuggerLimitMs })
  const frames = (stdout as string | undefined)?.match(/^#\d.*/gm) ?? []
  return frames.map((frame) => `\n      ${frame}`).join('')
}
