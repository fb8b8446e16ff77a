/** Runs one command with its output in a file, and ends all its processes when asked to. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import type { Readable } from 'node:stream'

export interface CommandOptions {
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv
  readonly logFile: string
  readonly signal: AbortSignal
  /** Whether it only gets the CPU time that other processes leave idle. */
  readonly isBackground: boolean
}

export interface Ending {
  readonly exitCode: number | string
  readonly output: string
  readonly wallSeconds: number
  readonly cpuSeconds: number
}

/** The time between SIGTERM and SIGKILL, in ms. */
export const killAfterMs = 9000

/**
 * The shell outlives a SIGTERM until the command has ended. It then writes the CPU time of its
 * children to descriptor 3, which Node cannot read by itself. If this process dies, that descriptor
 * reaches its end, and a second shell ends the command.
 */
const timed = `
  { read -r _ <&3; trap '' TERM; kill -TERM 0; sleep ${killAfterMs / 1000}; kill -KILL 0; } &
  watcher=$!
  trap : TERM
  "$@" 3>&-
  code=$?
  kill $watcher 2>/dev/null
  times >&3
  exit $code`
/** Linux shares CPU time among sessions before it looks at the priority of their processes. */
const lowestPriority = '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; set -- nice -n 19 "$@"; '

export async function runCommand(
  words: readonly string[],
  { cwd, env, logFile, signal, isBackground }: CommandOptions,
): Promise<Ending> {
  const startMs = performance.now()
  const log = openSync(logFile, 'w')
  const script = (isBackground ? lowestPriority : '') + timed
  const child = spawn('bash', ['-c', script, 'bash', ...words], {
    cwd,
    env,
    stdio: ['ignore', log, log, 'pipe'],
    detached: true,
  })
  closeSync(log)
  let killTimer: NodeJS.Timeout | undefined
  const stop = (): void => {
    signalGroup(child.pid!, 'SIGTERM')
    killTimer = setTimeout(() => signalGroup(child.pid!, 'SIGKILL'), killAfterMs)
  }
  if (signal.aborted) stop()
  signal.addEventListener('abort', stop)
  const [times, [code, endSignal]] = await Promise.all([
    text(child.stdio[3] as Readable),
    once(child, 'close') as Promise<[number | null, string | null]>,
  ])
  signal.removeEventListener('abort', stop)
  if (killTimer !== undefined) await waitForGroup(child.pid!)
  clearTimeout(killTimer)
  const seconds = [...times.matchAll(/(\d+)m([\d.,]+)s/g)].map(
    ([, minutes, rest]) => Number(minutes) * 60 + Number(rest!.replace(',', '.')),
  )
  return {
    exitCode: code ?? endSignal!,
    output: readFileSync(logFile, 'utf8'),
    wallSeconds: (performance.now() - startMs) / 1000,
    cpuSeconds: seconds.reduce((sum, part) => sum + part, 0),
  }
}

/** npm ends before the program that it has started. The limit covers processes that nobody reaps. */
async function waitForGroup(groupId: number): Promise<void> {
  const endMs = performance.now() + killAfterMs + 500
  while (signalGroup(groupId, 0) && performance.now() < endMs) {
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}

/** Whether the group still has a process. */
function signalGroup(groupId: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-groupId, signal)
  } catch {
    return false
  }
}
