/** The remoting clients. Each runs in one process, which accepts the requests of clients.ts. */
import { execFileSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import {
  buildJava,
  startJava,
  startProgram,
  unverifiedStart,
  type JavaBuild,
  type JavaProgram,
} from '@settee/interop/java'

/** What only some clients can do. */
export type Feature =
  | 'timers'
  | 'Java 5 API'
  | 'codecs'
  | 'Java API'
  | 'namespaces'
  | 'orderly broadcast'

export interface Peer {
  readonly name: string
  readonly version: string
  readonly features: readonly Feature[]
  build(): unknown
  /** The client writes its own logs and its broadcast offsets into `home`. */
  launch(home: string): Promise<JavaProgram>
}

/** The folder for the Go program and for logs. */
export const target = join(import.meta.dirname, '../../target/remoting')
export const javaMainClass = 'settee.interop.remoting.RemotingPeer'
const javaVersion = '5.5.0'

/** The Netty of 4.4.0 is older than Java's modules. */
const openedPackages = ['java.nio', 'sun.nio.ch', 'java.lang'].map(
  (name) => `--add-opens=java.base/${name}=ALL-UNNAMED`,
)

const goProgram = join(target, 'go-peer')

export function buildJavaClient(version = javaVersion): JavaBuild {
  return buildJava(join(import.meta.dirname, '../../java/rocketmq-remoting'), version)
}

function defineJavaPeer(version: string, features: Feature[], headerFormat: string): Peer {
  return {
    name: `Java ${version === javaVersion ? version[0] : version.slice(0, 3)}`,
    version,
    features,
    build: () => buildJavaClient(version),
    launch: (home) =>
      startJava({
        build: buildJavaClient(version),
        mainClass: javaMainClass,
        jvmArguments: ['-Xmx512m', '-Dfile.encoding=UTF-8', ...unverifiedStart, ...openedPackages],
        properties: {
          'user.home': home,
          'rocketmq.serialize.type': headerFormat,
          'rocketmq.client.rebalance.waitInterval': '3000',
          'rocketmq.client.unlockDelayTimeMills': '1000',
          'com.rocketmq.remoting.client.connect.timeout': '60000',
          // A late answer to a lock request, which has 1 s, would also fail all other requests.
          'com.rocketmq.remoting.client.closeSocketIfTimeout': 'false',
        },
        logFile: join(home, 'peer.log'),
      }),
  }
}

export const newestJava = defineJavaPeer(
  javaVersion,
  ['timers', 'Java 5 API', 'codecs', 'Java API', 'namespaces', 'orderly broadcast'],
  'JSON',
)

export const peers: readonly Peer[] = [
  newestJava,
  // The other clients send JSON headers, so this one covers the binary format.
  defineJavaPeer('4.9.8', ['codecs', 'Java API', 'namespaces', 'orderly broadcast'], 'ROCKETMQ'),
  // It uses the VIP channel by default. Its orderly broadcast consumer never pulls.
  defineJavaPeer('4.4.0', ['Java API'], 'JSON'),
  {
    name: 'Go',
    version: 'v2.1.3-0.20251226070945-2173d070fd1b',
    features: ['timers', 'namespaces'],
    build: () =>
      execFileSync('go', ['build', '-buildvcs=false', '-o', goProgram, '.'], {
        cwd: join(import.meta.dirname, 'go'),
      }),
    launch: (home) => startProgram('env', [`HOME=${home}`, goProgram], join(home, 'peer.log')),
  },
]

/** Starts a peer with an empty folder below {@link target}. It ends with `stack`. */
export async function startPeer(
  stack: AsyncDisposableStack,
  peer: Peer,
  serverName: string,
): Promise<JavaProgram> {
  const home = join(target, `${serverName}-${peer.name}`.toLowerCase().replaceAll(' ', '-'))
  await rm(home, { recursive: true, force: true })
  return stack.adopt(await peer.launch(home), (program) => program.stop())
}
