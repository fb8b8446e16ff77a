/**
 * Builds the Maven projects of Java peers. The latest build of each project and profile is also kept
 * in the user's cache folder, so a fresh clone copies it if the sources are the same.
 */
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { lockCheckout } from '../../scripts/checkout-lock.ts'
import { cacheFolder } from './harness-install.ts'

const rootDirectory = join(import.meta.dirname, '../..')

/** The first build downloads the jars. */
const buildTimeoutMs = 10 * 60_000

/**
 * Options for a JVM that runs too briefly for the optimizing compiler and a parallel collector to pay
 * off. A benchmark must not use them.
 */
export const quickStart: readonly string[] = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']

/** Also skips the verification of classes. Dubbo does not start with it. */
export const unverifiedStart: readonly string[] = [
  ...quickStart,
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]

export interface JavaBuild {
  /** For `java -cp`. */
  readonly classPath: string
  /** Absolute path of the project's folder for what it builds. */
  readonly target: string
}

/**
 * Builds a project with Maven, unless neither pom nor sources have changed. Its pom must write
 * classes to `target/PROFILE/classes` and copy its dependencies to `target/PROFILE/lib`, both in the
 * phase `compile`.
 * @param folder absolute path of the project.
 * @param profile of the pom; also the name of the folder in `target`.
 * @throws with what to install when there is no Maven or JDK, or the output of a failed build.
 */
export function buildJava(folder: string, profile: string): JavaBuild {
  const target = join(folder, 'target', profile)
  const build = { classPath: [join(target, 'classes'), join(target, 'lib', '*')].join(':'), target }
  const hash = hashSources(folder)
  if (isBuildOf(target, hash)) return build
  // Two builds at once can damage Maven's local repository.
  using _lock = lockCheckout('maven', buildTimeoutMs)
  if (isBuildOf(target, hash)) return build
  const cached = join(cacheFolder, relative(rootDirectory, folder), profile)
  rmSync(target, { recursive: true, force: true })
  if (isBuildOf(cached, hash)) {
    copyBuild(cached, target)
  } else {
    runMaven(folder, profile)
    mkdirSync(target, { recursive: true })
    writeFileSync(join(target, 'stamp'), hash)
    copyBuild(target, cached)
  }
  return build
}

function runMaven(folder: string, profile: string): void {
  const options = [...unverifiedStart, process.env['MAVEN_OPTS'] ?? ''].join(' ')
  const maven = spawnSync('mvn', ['-B', '-q', '-P', profile, 'compile'], {
    cwd: folder,
    env: { ...process.env, MAVEN_OPTS: options },
    encoding: 'utf8',
    timeout: buildTimeoutMs,
  })
  if (maven.error === undefined && maven.status === 0) return
  const isMissing = (maven.error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT'
  throw new Error(
    isMissing
      ? 'interop needs a JDK 25 and Maven; "npm run setup:integration" reports what is missing'
      : `mvn -P ${profile} compile failed in ${folder}:\n${maven.stdout}${maven.stderr}`,
    { cause: maven.error },
  )
}

/** The copy appears by one rename, so an interrupted copy is never taken for a build. */
function copyBuild(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true })
  const partial = mkdtempSync(`${to}-`)
  cpSync(from, partial, { recursive: true })
  rmSync(to, { recursive: true, force: true })
  renameSync(partial, to)
}

function isBuildOf(folder: string, hash: string): boolean {
  const stamp = join(folder, 'stamp')
  return existsSync(stamp) && readFileSync(stamp, 'utf8') === hash
}

/** A hash of the pom and all sources, with those that the projects share. */
function hashSources(folder: string): string {
  const hash = createHash('sha256')
  const shared = relative(folder, join(rootDirectory, 'interop/java/shared'))
  const patterns = ['pom.xml', 'src/**/*.*', `${shared}/src/**/*.*`]
  for (const file of globSync(patterns, { cwd: folder }).toSorted()) {
    hash.update(file).update(readFileSync(join(folder, file)))
  }
  return hash.digest('hex')
}
