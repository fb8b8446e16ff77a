/**
 * `npm run build`: compiles the packages to their `dist`, for publishing only; nothing here runs from
 * there. Further arguments go to the compiler. The compiler's project of each package follows from
 * its manifest: it references what the package depends on, and leaves out what is not published.
 */
import { spawnSync } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { workspacesOf, type Workspace } from './tidy/repository.ts'
import { rootDirectory, toolCommand } from './tool.ts'

const projectsDirectory = join(rootDirectory, 'node_modules', '.cache', 'settee-build')

// Git is not asked: an image is built without it.
const manifests = globSync('packages/*/package.json', { cwd: rootDirectory })
const packages = workspacesOf({
  files: manifests.map((path) => path.replaceAll(sep, '/')).toSorted(),
  read: (path) => readFileSync(join(rootDirectory, path), 'utf8'),
})
const projects = new Map(
  packages.map(({ directory, manifest }) => [
    manifest.name,
    join(projectsDirectory, `${directory.slice('packages/'.length)}.json`),
  ]),
)

mkdirSync(projectsDirectory, { recursive: true })
for (const workspace of packages) {
  writeFileSync(projects.get(workspace.manifest.name)!, JSON.stringify(projectOf(workspace)))
}
const [command, ...first] = toolCommand('tsc', 'typescript')
const args = [...first, '-b', ...projects.values(), ...process.argv.slice(2)]
process.exitCode = spawnSync(command, args, { cwd: rootDirectory, stdio: 'inherit' }).status ?? 1

function projectOf({ directory, manifest }: Workspace): object {
  const home = join(rootDirectory, directory)
  const unpublished = (manifest.files ?? []).filter((path) => path.startsWith('!src/'))
  return {
    extends: join(rootDirectory, 'tsconfig.base.json'),
    compilerOptions: {
      rootDir: join(home, 'src'),
      outDir: join(home, 'dist'),
      tsBuildInfoFile: join(home, 'dist', '.tsbuildinfo'),
    },
    include: [join(home, 'src')],
    exclude: unpublished.map((path) => join(home, path.slice(1))),
    references: Object.keys(manifest.dependencies ?? {})
      .filter((name) => projects.has(name))
      .map((name) => ({ path: projects.get(name) })),
  }
}
