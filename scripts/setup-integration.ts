/**
 * `npm run setup:integration`: installs what integration tests and interop runs need beyond
 * `npm ci`, on Debian. It installs the Debian packages if it runs as root, and otherwise prints the
 * command. It also installs the ORMs, other releases of the database drivers, and MySQL 8.4, which
 * Debian lacks. Then it installs Helm, kubectl, Compose, KCL and actionlint, and runs each
 * `interop/suites/PROGRAM/install.ts`.
 */
import './answer-help.ts'
import { spawnSync } from 'node:child_process'
import { existsSync, globSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { findMysqld, mysqlFolder, startMysql } from '@settee/databases/mysql'
import { installPgbouncer } from '@settee/databases/pgbouncer'
import { rootDirectory } from './tool.ts'

/** Debian packages, each with its purpose. */
const debianPackages: Readonly<Record<string, string>> = {
  'chromium-headless-shell': 'is Chromium without its own windows, and shows the console',
  'etcd-server': 'is a peer in the benchmarks of Raft, the registry and the configuration',
  'fonts-noto-cjk': 'shows the console in Chinese',
  haproxy: 'is a peer in the benchmark of the sidecar',
  iproute2: 'sets up the network namespaces of the tests',
  'mariadb-client-core': 'makes the files of a new MariaDB',
  'mariadb-server-core': 'is the database of the MySQL tests',
  nftables: 'diverts connections in the test of the sidecar',
  openssl: 'makes the certificates of the TLS tests',
  pgbouncer: 'is the pooler in the long tests of the journal',
  'postgresql-client': 'has psql, a client of the database proxy',
  'redis-server': 'is the store of BullMQ, a benchmark peer',
  sysbench: 'is the load of the benchmark of the database proxy',
  systemd: 'has systemd-analyze, which verifies the unit in deploy/',
}

const installCommand = `apt-get update && apt-get install -y --no-install-recommends`

/** Debian's versions of these are too old. Each has its oldest version, and the words that print it. */
const toolchains: Readonly<Record<string, readonly [version: string, ...words: string[]]>> = {
  go: ['1.27', 'version'],
  java: ['25', '--version'],
  mvn: ['3.10', '--version'],
  python3: ['3.15', '--version'],
}

/** Folders with a lock file of their own. */
const projects = ['orms', 'drivers/lowest', 'drivers/newest', 'drivers/too-old']

// A failed step does not stop the others, so that one run reports everything that is missing.
const statuses = [
  installDebianPackages(),
  ...Object.entries(toolchains).map(([program, words]) => checkToolchain(program, ...words)),
  ...projects.map(installProject),
  await installMysql(),
  installPooler(),
  ...runInstallers(),
]
process.exitCode = statuses.find((status) => status !== 0) ?? 0

function installDebianPackages(): number {
  const missing = Object.keys(debianPackages).filter((name) => !isInstalled(name))
  for (const name of missing) console.log(`missing: ${name}, which ${debianPackages[name]}`)
  if (missing.length === 0) {
    console.log(`these are installed: ${Object.keys(debianPackages).join(', ')}`)
    return 0
  }
  const command = `${installCommand} ${missing.join(' ')}`
  if (!canRun('apt-get')) {
    console.log('this system is not Debian: install these packages with its package manager')
    return 1
  }
  if (process.getuid?.() !== 0) {
    console.log(`install with: sudo sh -c '${command}'`)
    return 1
  }
  console.log(command)
  const environment = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  const result = spawnSync('sh', ['-c', command], { stdio: 'inherit', env: environment })
  return result.status ?? 1
}

function checkToolchain(program: string, oldest: string, ...words: string[]): number {
  const { stdout } = spawnSync(program, words, { encoding: 'utf8' })
  const version = /\d+(\.\d+)*/.exec(stdout ?? '')?.[0] ?? '0'
  if (version.localeCompare(oldest, 'en', { numeric: true }) >= 0) return 0
  console.log(`missing: ${program} ${oldest} or later, which builds or runs the peers of the tests`)
  return 1
}

function installProject(name: string): number {
  const folder = join(import.meta.dirname, '../interop', name)
  const changedMsOf = (file: string): number =>
    statSync(join(folder, file), { throwIfNoEntry: false })?.mtimeMs ?? 0
  // npm writes its list of packages last, so an interrupted installation counts as none.
  if (changedMsOf('node_modules/.package-lock.json') > changedMsOf('package-lock.json')) return 0
  console.log(`npm ci in ${folder}`)
  // Under `npm run`, npm passes the omit=peer of our .npmrc on.
  const result = spawnSync('npm', ['ci', '--include=peer', '--no-audit', '--no-fund'], {
    cwd: folder,
    stdio: 'inherit',
  })
  return result.status ?? 1
}

async function installMysql(): Promise<number> {
  if (!process.env['DATABASE_MYSQLD'] && !existsSync(findMysqld())) {
    if (!canRun('micromamba')) {
      console.log(
        'missing: MySQL 8.4. Install micromamba and run this again, or install MySQL 8.4 yourself ' +
          'and set DATABASE_MYSQLD to the path of its program mysqld, here and for the tests',
      )
      return 1
    }
    const channel = ['--override-channels', '--channel', 'conda-forge']
    const args = [
      'create',
      '--yes',
      '--quiet',
      '--prefix',
      mysqlFolder,
      ...channel,
      'mysql-server=8.4',
    ]
    console.log(`micromamba ${args.join(' ')}`)
    // micromamba refuses the folder that an interrupted installation has left.
    rmSync(mysqlFolder, { recursive: true, force: true })
    const { status } = spawnSync('micromamba', args, { stdio: 'inherit' })
    if (status !== 0) return status ?? 1
  }
  try {
    // The first start also writes the template that makes later starts quick.
    await (await startMysql()).stop()
  } catch (error) {
    console.log((error as Error).message)
    return 1
  }
  console.log(`MySQL starts: ${findMysqld()}`)
  return 0
}

function installPooler(): number {
  try {
    installPgbouncer()
    return 0
  } catch (error) {
    console.log(`missing: PgBouncer 1.21 or later. ${(error as Error).message}`)
    return 1
  }
}

/** Runs the installers of the deployment tools and of the interop programs. They use micromamba. */
function runInstallers(): number[] {
  const installers = globSync(
    [
      'tools/test-support/src/{deploy,kcl,monitoring,workflow}-tools.ts',
      'interop/suites/*/install.ts',
    ],
    { cwd: rootDirectory },
  )
  return installers.map((file) => {
    if (!canRun('micromamba')) {
      console.log(`missing: micromamba, which ${file} needs`)
      return 0
    }
    console.log(`node ${file}`)
    return spawnSync(process.execPath, [file], { cwd: rootDirectory, stdio: 'inherit' }).status ?? 1
  })
}

function isInstalled(name: string): boolean {
  const query = spawnSync('dpkg-query', ['-W', '-f', '${db:Status-Status}', name])
  return query.status === 0 && query.stdout.toString() === 'installed'
}

function canRun(command: string): boolean {
  return spawnSync(command, ['--version']).error === undefined
}
