/** Starts SOFARPC in a JVM, and what the checks of this test set share. */
import { join } from 'node:path'
import { frameType } from '@settee/bolt/internal'
import {
  quickStart,
  buildJava,
  startJava,
  type JavaBuild,
  type JavaProgram,
} from '@settee/interop/java'
import type { CheckGroup } from '@settee/interop/report'
import type { BoltTap } from '../../../../packages/calls/rpc/test/support/bolt-tap.ts'

export const version = '5.13.2'

export function buildSofaRpc(): JavaBuild {
  return buildJava(join(import.meta.dirname, '../../../java/sofarpc'), version)
}

/** @param home a temporary folder for SOFARPC's logs. */
export function startSofaRpc(
  home: string,
  name: string,
  build: JavaBuild = buildSofaRpc(),
): Promise<JavaProgram> {
  return startJava({
    build,
    mainClass: 'settee.interop.SofaRpcPeer',
    logFile: join(build.target, 'logs', `${name}.log`),
    jvmArguments: [
      '-Xmx256m',
      ...quickStart,
      '-Dfile.encoding=UTF-8',
      '--add-opens=java.base/java.util=ALL-UNNAMED',
      '--add-opens=java.base/java.math=ALL-UNNAMED',
    ],
    properties: {
      'user.home': home,
      'user.language': 'en',
      'bolt.tcp.heartbeat.interval': '300',
      // A busy machine must not make Java close a connection.
      'bolt.tcp.heartbeat.maxtimes': '1000',
    },
  })
}

export interface Scenario {
  readonly jvm: JavaProgram
  readonly group: CheckGroup
  /** Keeps the last request or response that passed the tap as a fixture. */
  readonly keep: (name: string, tap: BoltTap) => void
}

/** Names that begin with `request` get the last request, and other names the last response. */
export function createKeeper(fixtures: Map<string, Buffer>): Scenario['keep'] {
  return (name, { frames }) => {
    const wantsResponse = !name.startsWith('request')
    const frame = frames.findLast(
      ({ type, isHeartbeat }) => !isHeartbeat && (type === frameType.response) === wantsResponse,
    )
    fixtures.set(name, frame!.bytes)
  }
}
