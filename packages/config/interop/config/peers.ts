/** The clients of Nacos, each in a process that takes the same requests. Installed at first use. */
import { execFile } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { buildJava, startJava, startProgram, type JavaProgram } from '@settee/interop/java'

export interface Peer {
  readonly name: string
  readonly version: string
  /** Installs it. What comes back starts it, with a folder for its caches. */
  prepare(): Promise<(dir: string) => Promise<JavaProgram>>
}

const here = import.meta.dirname
const target = join(here, '..', 'target')
/** On a busy machine a cold JVM misses its own limit of 3 s. */
const patience = { 'nacos.remote.client.grpc.server.check.timeout': '30000' }
const installTimeoutMs = 10 * 60_000

/** Java comes last: its builds block, while the others download. */
export const peers: readonly Peer[] = [
  {
    name: 'npm nacos',
    version: '2.6.3',
    async prepare() {
      const dir = await install(`nacos@${this.version}`, 'npm', [
        'install',
        '--ignore-scripts',
        '--prefix',
      ])
      return () =>
        startProgram(
          process.execPath,
          [join(here, 'nacos-process.ts'), dir],
          join(target, 'npm.log'),
        )
    },
  },
  {
    name: 'Python nacos-sdk-python',
    version: '3.2.0',
    async prepare() {
      const dir = await install(`nacos-sdk-python==${this.version}`, 'pip3', [
        'install',
        '-q',
        '--upgrade',
        '--no-compile',
        '--target',
      ])
      return () =>
        startProgram(
          'python3',
          ['-X', 'utf8', join(here, 'nacos-peer.py'), dir],
          join(target, 'python.log'),
        )
    },
  },
  ...['1.4.8', '2.5.2', '3.2.1'].map((version): Peer => ({
    name: 'Java nacos-client',
    version,
    async prepare() {
      const build = buildJava(join(here, '..', 'java', 'nacos-client'), version)
      const logFile = join(target, `java-${version}.log`)
      return (dir) =>
        startJava({
          build,
          mainClass: 'settee.interop.NacosPeer',
          properties: { ...patience, 'user.home': dir },
          logFile,
        })
    },
  })),
]

/** @param words the last of them takes the folder, which is returned. */
async function install(what: string, command: string, words: readonly string[]): Promise<string> {
  const dir = join(target, what.replace(/[@=]+/, '-'))
  const stamp = join(dir, 'stamp')
  if (existsSync(stamp)) return dir
  await promisify(execFile)(command, [...words, dir, what], { timeout: installTimeoutMs })
  writeFileSync(stamp, what)
  return dir
}
