/**
 * `npm run build`: compiles each package into its `dist`, for publishing only; the repository
 * itself runs the sources. Further arguments go to the compiler. The compiler project of a package
 * is derived from its manifest: it references the package's dependencies and excludes unpublished
 * files.
 */
import './answer-help.ts'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { lockCheckout } from './checkout-lock.ts'
import { buildDemo } from './pack/demo.ts'
import { writeEntryFiles } from './pack/entry-files.ts'
import { listFiles } from './pack/folders.ts'
import { readPackages } from './pack/packages.ts'
import type { Workspace } from './tidy/repository.ts'
import { rootDirectory, toolCommand } from './tool.ts'

const projectsDirectory = join(rootDirectory, 'node_modules', '.cache', 'settee-build')

const packages = readPackages()
const projects = new Map(
  packages.map(({ directory, manifest }) => [
    manifest.name,
    join(projectsDirectory, `${basename(directory)}.json`),
  ]),
)

process.exitCode = build()

function build(): number {
  using _lock = lockCheckout('build')
  writeEntryFiles()
  mkdirSync(projectsDirectory, { recursive: true })
  for (const workspace of packages) {
    removeStaleOutput(workspace)
    const path = projects.get(workspace.manifest.name)!
    const project = JSON.stringify(projectOf(workspace))
    // Rewriting an unchanged file would make the compiler rebuild the package.
    if (!existsSync(path) || readFileSync(path, 'utf8') !== project) writeFileSync(path, project)
  }
  const [command, ...first] = toolCommand('tsc', 'typescript')
  const args = [...first, '-b', ...projects.values(), ...process.argv.slice(2)]
  const { status } = spawnSync(command, args, { cwd: rootDirectory, stdio: 'inherit' })
  if (status === 0) buildDemo()
  return status ?? 1
}

/** The compiler does not remove the output of a deleted source file. */
function removeStaleOutput({ directory }: Workspace): void {
  const home = join(rootDirectory, directory)
  for (const path of listFiles(join(home, 'dist'))) {
    const stem = /^(?!site\/|demo\/)(.+?)\.(d\.ts|js)(\.map)?$/.exec(path)?.[1]
    if (stem === undefined || existsSync(join(home, 'src', `${stem}.ts`))) continue
    rmSync(join(home, 'dist', path))
  }
}

function projectOf({ directory, manifest }: Workspace): object {
  const home = join(rootDirectory, directory)
  const unpublished = (manifest.files ?? []).filter((path) => path.startsWith('!src/'))
  return {
    extends: join(rootDirectory, 'tsconfig.base.json'),
    compilerOptions: {
      rootDir: join(home, 'src'),
      outDir: join(home, 'dist'),
      tsBuildInfoFile: join(home, 'dist', '.tsbuildinfo'),
      stripInternal: true,
      // Packages use each other's internal members, so only `npm run check` can check the types.
      noCheck: true,
    },
    include: [join(home, 'src')],
    exclude: unpublished.map((path) => join(home, path.slice(1))),
    references: Object.keys(manifest.dependencies ?? {})
      .filter((name) => projects.has(name))
      .map((name) => ({ path: projects.get(name) })),
  }
}
