/** The programs that read the files in deploy/. `npm run setup:integration` runs this file. */
import { join } from 'node:path'
import { installConda, programsFolder } from './install.ts'

const packages = ['kubernetes-helm=4.2.0', 'kubernetes-client=1.34.3', 'docker-compose=5.5.1']

export type DeployTool = 'helm' | 'kubectl' | 'docker-compose'

let installing: Promise<string> | undefined

/** Returns the path of the program, and installs it at first use. */
export async function findDeployTool(name: DeployTool): Promise<string> {
  installing ??= installConda(programsFolder, ...packages)
  return join(await installing, 'bin', name)
}

if (import.meta.main) await findDeployTool('helm')
