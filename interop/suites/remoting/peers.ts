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
export type Feature = 'timers' | 'Java 5 API' | 'codecs' | 'Java API'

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

const goProgram = join(target, 'go-peer')

export function buildJavaClient(version = javaVersion): JavaBuild {
  return buildJava(join(import.meta.dirname, '../../java/rocketmq-remoting'), version)
}

function defineJavaPeer(version: string, features: Feature[], headerFormat: string): Peer {
  return {
    name: `Java ${version[0]}`,
    version,
    features,
    build: () => buildJavaClient(version),
    launch: (home) =>
      startJava({
        build: buildJavaClient(version),
        mainClass: javaMainClass,
        jvmArguments: ['-Xmx512m', '-Dfile.encoding=UTF-8', ...unverifiedStart],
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
  ['timers', 'Java 5 API', 'codecs', 'Java API'],
  'JSON',
)

export const peers: readonly Peer[] = [
  newestJava,
  // The other clients send JSON headers, so this one covers the binary format.
  defineJavaPeer('4.9.8', ['codecs', 'Java API'], 'ROCKETMQ'),
  {
    name: 'Go',
    version: 'v2.1.3-0.20251226070945-2173d070fd1b',
    features: ['timers'],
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
