/** `settee runtime stop`. */
import { print, printError, usageError } from '@settee/boot/internal/cli'
import { findRunFile } from './file/read.ts'
import { readCommandLine } from './flags.ts'
import { listRuns, type Run } from './local/runs.ts'
import { statusLines } from './status-lines.ts'

/** Resolves when the runs have exited. @throws a usage error. */
export async function stopRuns(args: readonly string[]): Promise<void> {
  const { flags, command, runFile } = readCommandLine(args, {})
  const flaggedIds = flags.map((flag) => /^--runtime\.app-id=(.+)/s.exec(flag)?.[1] ?? '')
  const appIds = [...flaggedIds, ...command]
  if (appIds.includes('') || (runFile === undefined && appIds.length === 0))
    throw usageError('usage: settee runtime stop -f FILE|FOLDER, or settee runtime stop APP_ID...')
  const runs = await listRuns()
  if (runFile !== undefined) {
    const path = findRunFile(runFile)
    await stopAll(
      runs.filter((run) => run.runFile === path),
      path,
      statusLines.runFileStopped,
    )
  }
  for (const appId of new Set(appIds)) {
    await stopAll(
      runs.filter((run) => run.appId === appId),
      appId,
      statusLines.stopped(appId),
    )
  }
}

async function stopAll(runs: readonly Run[], name: string, successLine: string): Promise<void> {
  await Promise.all(runs.map((run) => run.stop()))
  if (runs.length > 0) return print(successLine)
  printError(`"${name}" is not running on this machine, or another user has started it`)
  process.exitCode = 1
}
