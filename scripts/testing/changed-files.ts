/** Finds the files for which `bash .ci/run --changed` selects checks. */
import { spawnSync } from 'node:child_process'
import { rootDirectory } from '../tool.ts'

export interface Changes {
  readonly base: string
  readonly files: readonly string[]
}

/**
 * Everything since `base`, committed or not. The default is the upstream branch; without one it is
 * HEAD, or the commit before if everything is committed.
 */
export function listChangedFiles(base: string = findDefaultBase()): Changes {
  const start = runGit('merge-base', '--end-of-options', base, 'HEAD')?.trim()
  if (start === undefined) {
    throw new Error(
      `"${base}" is no commit that shares history with HEAD; name a branch or a commit`,
    )
  }
  const files = [
    runGit('diff', '--name-only', '--no-renames', '-z', start)!,
    runGit('ls-files', '--others', '--exclude-standard', '-z')!,
  ].flatMap((listing) => listing.split('\0').filter((path) => path !== ''))
  return { base, files }
}

function findDefaultBase(): string {
  const upstream = runGit('rev-parse', '--abbrev-ref', '@{upstream}')?.trim()
  return upstream ?? (runGit('status', '--porcelain') === '' ? 'HEAD~1' : 'HEAD')
}

/** Returns the output; undefined if git fails. */
function runGit(...args: readonly string[]): string | undefined {
  const options = { cwd: rootDirectory, encoding: 'utf8', maxBuffer: 64 * 2 ** 20 } as const
  const { status, stdout } = spawnSync('git', ['-c', 'safe.directory=*', ...args], options)
  return status === 0 ? stdout : undefined
}
