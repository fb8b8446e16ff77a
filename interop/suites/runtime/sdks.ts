/** The SDKs, how to install them, and what they have no API for. */
import { join } from 'node:path'
import { installNpm, installPip } from '@settee/interop/install'
import { quickStart, buildJava, type JavaBuild } from '@settee/interop/java'

export type Feature =
  | 'configuration'
  | 'headers of an invocation'
  | 'jobs'
  | 'metadata'
  | 'secrets'
  | 'sequences'
  | 'serving invocations'

export interface Sdk {
  readonly appId: string
  readonly name: string
  readonly version: string
  readonly appProtocol: 'http' | 'grpc'
  readonly lacks: readonly Feature[]
  /** The command that starts the SDK's program. */
  readonly command: readonly string[]
}

const here = import.meta.dirname
export const target = join(here, '../../target/runtime')
export const versions = { node: '3.18.0', python: '1.19.0', java: '1.16.0', layotto: '1.18.0' }
export const node = [process.execPath, '--conditions=@settee/source']
export const java = ['java', '-Xmx256m', ...quickStart]

function buildJavaPeer(): JavaBuild {
  return buildJava(join(here, '../../java/dapr-sdk'), versions.java)
}

export async function installSdks(): Promise<readonly Sdk[]> {
  const [dapr, python, layotto] = await Promise.all([
    installNpm(target, `@dapr/dapr@${versions.node}`),
    installPip(target, `dapr==${versions.python}`, 'cloudevents<2'),
    installNpm(target, `layotto@${versions.layotto}`),
  ])
  const { classPath } = buildJavaPeer()
  return [
    {
      appId: 'node-http',
      name: '@dapr/dapr over HTTP',
      version: versions.node,
      appProtocol: 'http',
      lacks: ['configuration', 'jobs', 'sequences'],
      command: [...node, join(here, 'dapr-process.ts'), dapr, 'HTTP'],
    },
    {
      appId: 'python',
      name: 'dapr for Python',
      version: versions.python,
      appProtocol: 'grpc',
      lacks: ['sequences'],
      command: ['python3', join(here, 'dapr-peer.py'), python],
    },
    {
      appId: 'node-grpc',
      name: '@dapr/dapr over gRPC',
      version: versions.node,
      appProtocol: 'grpc',
      lacks: ['headers of an invocation', 'jobs', 'sequences'],
      command: [...node, join(here, 'dapr-process.ts'), dapr, 'GRPC'],
    },
    {
      appId: 'layotto',
      name: 'layotto for Node',
      version: versions.layotto,
      appProtocol: 'grpc',
      lacks: ['jobs', 'metadata', 'secrets', 'serving invocations'],
      command: [...node, join(here, 'layotto-process.ts'), layotto],
    },
    {
      appId: 'java',
      name: 'io.dapr:dapr-sdk',
      version: versions.java,
      appProtocol: 'http',
      lacks: ['sequences'],
      command: [...java, '-Dfile.encoding=UTF-8', '-cp', classPath, 'settee.interop.DaprPeer'],
    },
  ]
}
