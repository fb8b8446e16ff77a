/** Dapr's four SDKs for workflows, and how to install them. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { installPip } from '@settee/interop/install'
import { buildJava } from '@settee/interop/java'
import { java, node, target, versions, type Sdk } from '../sdks.ts'
import { installWorkflowSdk } from './javascript-sdk.ts'

export type WorkflowSdk = Pick<Sdk, 'appId' | 'name' | 'version' | 'command'>

const here = import.meta.dirname
const javaVersion = '1.17.1'

export async function installPython(): Promise<WorkflowSdk> {
  const folder = await installPip(target, `dapr==${versions.python}`, 'cloudevents<2')
  const command = ['python3', join(here, 'peer.py'), folder]
  return { appId: 'python', name: 'dapr for Python', version: versions.python, command }
}

export async function installWorkflowSdks(): Promise<readonly WorkflowSdk[]> {
  const [python, dapr] = await Promise.all([installPython(), installWorkflowSdk()])
  const { classPath } = buildJava(join(here, '../../../java/dapr-workflows'), javaVersion)
  const [goProgram, goModule] = [join(target, 'go-workflows'), 'github.com/dapr/durabletask-go']
  const go = (...words: string[]): string =>
    execFileSync('go', words, { cwd: join(here, 'go'), encoding: 'utf8' }).trim()
  go('build', '-buildvcs=false', '-o', goProgram, '.')
  return [
    python,
    {
      appId: 'node',
      name: '@dapr/dapr',
      version: versions.node,
      command: [...node, join(here, 'peer-process.ts'), dapr],
    },
    {
      appId: 'go',
      name: goModule,
      version: go('list', '-m', '-f', '{{.Version}}', goModule),
      command: [goProgram],
    },
    {
      appId: 'java',
      name: 'io.dapr:dapr-sdk-workflows',
      version: javaVersion,
      command: [...java, '-Dfile.encoding=UTF-8', '-cp', classPath, 'settee.interop.WorkflowPeer'],
    },
  ]
}
