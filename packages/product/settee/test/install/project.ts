/** Folders outside the checkout, in which commands run as they do for a user. */
import assert from 'node:assert/strict'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner, untilExit } from '@settee/test-support/owner'
import {
  globSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { start, type Ended, type Running } from '../process.ts'

export const root = join(import.meta.dirname, '../../../../..')
export const { version } = readJson(join(root, 'package.json')) as { version: string }

/** The flags with which npm selects the packages of all groups. */
export const allPackages = globSync('packages/*/*/package.json', { cwd: root }).map(
  (path) => `--workspace=${dirname(path)}`,
)

export function readJson(path: string): unknown {
  return JSON.parse(readFileSync(path, 'utf8'))
}

/** Creates a folder that is removed after the tests of the file. */
export function createScratch(): string {
  return realpathSync(createTemporaryFolder(createFileOwner()))
}

const pathFolders = (process.env['PATH'] ?? '').split(delimiter)

export class Project {
  readonly folder: string
  readonly env: NodeJS.ProcessEnv

  /** @param node the only Node on its PATH. */
  constructor(folder: string, node: string = process.execPath) {
    this.folder = folder
    mkdirSync(folder, { recursive: true })
    const programs = realpathSync(createTemporaryFolder(untilExit))
    symlinkSync(node, join(programs, 'node'))
    for (const name of ['npm', 'npx', 'git', 'sh', 'env', 'sed', 'dirname', 'uname', 'readlink']) {
      symlinkSync(findProgram(name), join(programs, name))
    }
    // With it, a PostgreSQL that root starts can read root's folders.
    if (process.platform === 'linux' && process.getuid!() === 0) {
      symlinkSync(findProgram('setpriv'), join(programs, 'setpriv'))
    }
    // Of the variables that are set for the test run, a user has only the registry settings.
    const isOfThisRun =
      /^(npm_(?!config_(registry|cache|userconfig|cafile)$)|NODE_(OPTIONS|COMPILE_CACHE)$|INIT_CWD$|DATABASE_TEMPLATES$)/
    this.env = {
      ...Object.fromEntries(
        Object.entries(process.env).filter(([name]) => !isOfThisRun.test(name)),
      ),
      PATH: programs,
      XDG_CACHE_HOME: join(programs, 'cache'),
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false',
    }
  }

  write(files: Readonly<Record<string, string | object>>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, name)), { recursive: true })
      writeFileSync(
        join(this.folder, name),
        typeof content === 'string' ? content : JSON.stringify(content),
      )
    }
  }

  start(command: string, ...args: readonly string[]): Running {
    return start(command, args, { cwd: this.folder, env: this.env })
  }

  /** Fails the test unless the command ends with exit code 0. */
  async run(command: string, ...args: readonly string[]): Promise<Ended> {
    const ended = await this.start(command, ...args).ended
    assert.equal(ended.code, 0, `${command} ${args.join(' ')}\n${ended.stdout}\n${ended.stderr}`)
    return ended
  }

  /** Runs pnpm from the registry. */
  pnpm(...args: readonly string[]): Promise<Ended> {
    return this.run('npx', '--yes', 'pnpm@12.30.1', ...args)
  }
}

function findProgram(name: string): string {
  for (const folder of pathFolders) {
    try {
      return realpathSync(join(folder, name))
    } catch {
      continue
    }
  }
  throw new Error(`"${name}" is not on PATH`)
}

/** Runs `npm pack` in the root of the checkout, with `flags`. */
export async function pack(destination: string, ...flags: readonly string[]): Promise<void> {
  const { env } = new Project(destination)
  const args = ['pack', `--pack-destination=${destination}`, ...flags]
  const { code, stderr } = await start('npm', args, { cwd: root, env }).ended
  assert.equal(code, 0, stderr)
}

/**
 * Installs the official build of a Node version from npm, and returns the path of its executable.
 */
export async function installNode(scratch: string, nodeVersion: string): Promise<string> {
  const system = `${process.platform}-${process.arch}`
  const name = system === 'darwin-arm64' ? `node-bin-${system}` : `node-${system}`
  const project = new Project(join(scratch, `node-${nodeVersion}`))
  await project.run('npm', 'install', '--prefix=.', `${name}@${nodeVersion}`)
  return join(project.folder, 'node_modules', name, 'bin', 'node')
}

/** Runs `settee demo --once` and checks the last line of its audit. */
export async function assertDemoPasses(
  project: Project,
  ...flags: readonly string[]
): Promise<string[]> {
  const { stdout } = await project.run('npx', '--no', 'settee', 'demo', '--once', ...flags)
  const audit = JSON.parse(stdout.trim().split('\n').at(-1)!)
  assert.equal(audit.conserved, true)
  assert.equal(audit.inDoubt, 0)
  assert.ok(audit.committed > 0 && audit.shipped === audit.committed)
  return audit.killed.toSorted()
}

/** Every `@settee/NAME` that a package publishes for users, as `NAME`. */
export function listEntries(): string[] {
  return globSync('packages/*/*/package.json', { cwd: root }).flatMap((path) => {
    const { name, exports } = readJson(join(root, path)) as { name: string; exports: object }
    if (name === 'settee') return []
    const built = Object.entries(exports).filter(([, target]) => 'default' in target)
    return built
      .filter(([key]) => !key.startsWith('./internal'))
      .map(([key]) => name.slice('@settee/'.length) + key.slice(1))
  })
}

/** A program that imports each of its arguments and prints the messages of those that fail. */
export const importEach = `
  const failures = {}
  for (const name of process.argv.slice(2)) await import(name).catch((error) => (failures[name] = error.message))
  console.log(JSON.stringify(failures))`

/** A service that runs one transaction, and prints the files and the parts of Node that it loaded. */
export const loadedProgram = `
  import { registerHooks } from 'node:module'
  import { fileURLToPath } from 'node:url'

  const files = []
  registerHooks({
    load(url, context, next) {
      if (url.startsWith('file:')) files.push(fileURLToPath(url))
      return next(url, context)
    },
  })
  const { createApp, defineContract, method, serve, transactions } = await import('settee')
  await import('settee/at/postgres')
  const app = await createApp({ name: 'stock' })
    .use(serve(defineContract('a.Stock', { take: method() }), { take: () => null }))
    .start({ argv: process.argv.slice(2) })
  await transactions(app.context).run({ name: 'take' }, async () => {})
  await app.stop()
  console.log(JSON.stringify({ files, builtins: process.moduleLoadList }))`

/** A program that rolls back an AT transaction and prints the balance inside and after it. */
export function rollbackProgram(atEntry: string, kitEntry: string): string {
  return `
    import { DatabaseSync } from 'node:sqlite'
    import { at } from '${atEntry}'
    import { currentContext } from '${kitEntry}'
    import { createApp, defineContract, fromContext, method, serve, transactions } from 'settee'
    import { testApp } from 'settee/testing'

    const file = new DatabaseSync(':memory:')
    file.exec('CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER); INSERT INTO account VALUES (1, 100)')
    const balance = () => file.prepare('SELECT balance FROM account').get().balance
    const contract = defineContract('a.Account', { debit: method() })
    const app = createApp({ name: 'account' }).use(serve(contract, fromContext((context) => {
      const tx = transactions(context)
      const database = at(tx, file, { resourceId: 'sqlite:account' })
      return {
        debit: () => tx.run({ name: 'debit' }, async () => {
          await database.query('UPDATE account SET balance = 70 WHERE id = 1')
          console.log(balance(), currentContext().xid !== undefined)
          throw new Error('refused')
        }).catch(() => ({})),
      }
    })))
    await using tested = await testApp(app)
    await tested.client(contract).debit({})
    console.log(balance())`
}
