// What npm runs as `prepare` of the root, and as `prepack` of the root and of every package.
// Plain JavaScript, because npm may start it on an old Node, in a clone with nothing installed.
// Output goes to stderr, since the stdout of `npm pack` names the tarball.
import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { findNode, isSupported } from '../packages/product/settee/bin/find-node.js'

const root = realpathSync(fileURLToPath(new URL('..', import.meta.url)))
const here = realpathSync(process.cwd())
const isInstalled = existsSync(join(root, 'node_modules', 'typescript'))

/** Flags of the npm command that runs this script, which a nested npm must not inherit. */
const outerFlags =
  /^npm_config_(dry_run|json|global|prefix|local_prefix|workspaces?|omit|include)$/i
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !outerFlags.test(name))),
  NODE_OPTIONS: '--conditions=@settee/source',
}

if (here !== root) packPackage()
else if (process.env.npm_lifecycle_event === 'prepack' || isForAnotherProject()) packRoot()
else prepareCheckout()

/** For `npm install git+URL`, npm runs only `prepare` before it packs the clone, and no `prepack`. */
function isForAnotherProject() {
  const project = process.env.npm_config_local_prefix
  return project !== undefined && (!existsSync(project) || realpathSync(project) !== root)
}

function prepareCheckout() {
  // npm 10 skips the Nodes for other systems, and with each removes the link that they share.
  const hasNodeLink = existsSync(join(root, 'node_modules', '.bin', 'node'))
  if (!hasNodeLink) run('npm rebuild --ignore-scripts', [], true)
  runScript('scripts/trim-modules.ts')
  runScript('scripts/pack/entry-files.ts')
  runScript('packages/product/console/src/build-site.ts')
}

function packRoot() {
  if (!isInstalled) run('npm ci --include=dev --include=optional', [], true)
  runScript('scripts/pack/entry-files.ts')
  reportStep(1, 'Building the console')
  runScript('packages/product/console/src/build-site.ts', '--required')
  reportStep(2, 'Compiling the packages')
  runScript('scripts/build.ts')
  reportStep(3, 'Bundling them into one package')
  runScript('scripts/pack/bundle.ts')
  reportStep(4, 'Writing the tarball')
}

/** `settee init` shows the lines of this form. */
function reportStep(number, text) {
  process.stderr.write(`[${number}/4] ${text}\n`)
}

function packPackage() {
  if (!isInstalled) {
    process.stderr.write(`This package cannot be built and packed yet: run "npm ci" in ${root}\n`)
    process.exit(1)
  }
  runScript('scripts/pack/entry-files.ts')
  if (here === join(root, 'packages', 'product', 'console')) {
    runScript('packages/product/console/src/build-site.ts', '--required')
  }
  runScript('scripts/build.ts')
  copyFileSync(join(root, 'LICENSE'), join(here, 'LICENSE'))
}

function runScript(...args) {
  const onFetch = (folder) => process.stderr.write(`Fetching Node into ${folder}\n`)
  const node = isSupported(process.versions.node) ? process.execPath : findNode(onFetch).path
  run(node, ['--disable-warning=ExperimentalWarning', ...args], false)
}

function run(command, args, shell) {
  const { status, error } = spawnSync(command, args, { cwd: root, env, shell, stdio: [0, 2, 2] })
  if (error !== undefined) throw error
  if (status !== 0) process.exit(status ?? 1)
}
