/** Installs an earlier release from the history of this repository. */
import { execFile, spawnSync } from 'node:child_process'
import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createTemporaryFolder, rootDirectory, type TemporaryFolder } from './releases.ts'

const run = promisify(execFile)
const gitOptions = ['-c', 'safe.directory=*']

/** Returns the full hash of a commit, branch or tag, or undefined if git does not know it. */
export function resolveCommit(revision: string): string | undefined {
  const words = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${revision}^{commit}`]
  const options = { cwd: rootDirectory, encoding: 'utf8' } as const
  const { status, stdout, error } = spawnSync('git', [...gitOptions, ...words], options)
  if (error !== undefined) throw error
  return status === 0 ? stdout.trim() : undefined
}

/**
 * Unpacks `commit` and installs the runtime dependencies of its lock file. The checkout also gets a copy of
 * today's `releases/src`, whose imports of Settee then resolve to the earlier release.
 * `withTypes` adds the development dependencies, which the compiler needs. `withBuildTools` also
 * adds the optional ones, which have the native programs that build the package.
 */
export async function checkOut(
  commit: string,
  { withTypes = false, withBuildTools = false } = {},
): Promise<TemporaryFolder> {
  const folder = createTemporaryFolder()
  try {
    const archive = join(folder.path, 'source.tar')
    const git = [...gitOptions, 'archive', `--output=${archive}`, commit]
    await run('git', git, { cwd: rootDirectory }).catch((cause: unknown) => {
      const advice = 'in a shallow clone, run "git fetch --unshallow"'
      throw new Error(`git cannot read the commit "${commit}"; ${advice}`, { cause })
    })
    await run('tar', ['-xf', archive], { cwd: folder.path })
    // Under `npm run`, these variables would point npm at today's workspace.
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^npm_config_(local_)?prefix$/.test(name)),
    )
    const install = [
      'ci',
      ...(withTypes || withBuildTools ? [] : ['--omit=dev', '--omit=peer']),
      withBuildTools ? '--include=optional' : '--omit=optional',
      '--ignore-scripts',
    ]
    await run('npm', [...install, '--prefer-offline'], { cwd: folder.path, env })
    // Up to 0.3.0 the entry files are in git. In later releases, a script writes them.
    const generator = join(folder.path, 'scripts', 'pack', 'entry-files.ts')
    if (existsSync(generator)) await run(process.execPath, [generator])
    for (const path of ['releases/package.json', 'releases/src']) {
      cpSync(join(rootDirectory, path), join(folder.path, path), { recursive: true })
    }
    return folder
  } catch (error) {
    folder.remove()
    throw error
  }
}
