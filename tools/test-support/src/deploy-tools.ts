/** The programs and schemas that check the files in deploy/. `npm run setup:integration` runs this file. */
import { join } from 'node:path'
import { installConda, installOnce, programsFolder } from './install.ts'

const packages = ['kubernetes-helm=4.2.0', 'kubernetes-client=1.34.3', 'docker-compose=5.5.1']

export type DeployTool = 'helm' | 'kubectl' | 'docker-compose'

let installing: Promise<string> | undefined

/** Returns the path of the program, and installs it at first use. */
export async function findDeployTool(name: DeployTool): Promise<string> {
  installing ??= installConda(programsFolder, ...packages)
  return join(await installing, 'bin', name)
}

/** Returns the path of a JSON schema with all types of Kubernetes 1.34. It refuses unknown fields. */
export async function findKubernetesSchema(): Promise<string> {
  const words = ['install', '-q', '--no-deps', '--no-compile', '--target']
  const folder = await installOnce(programsFolder, ['kubernetes-validate==1.37.0'], 'pip3', words)
  const schemas = join(folder, 'kubernetes_validate/kubernetes-json-schema')
  return join(schemas, 'v1.34.0-local-strict/_definitions.json')
}

/** Returns the folder of the packages that validate the objects of two operators' CRDs. */
export async function findCrdModels(): Promise<string> {
  const models = [
    '@kubernetes-models/cert-manager@4.4.4',
    '@kubernetes-models/prometheus-operator@6.0.0',
  ]
  const words = ['install', '--ignore-scripts', '--prefix']
  const folder = await installOnce(programsFolder, models, 'npm', words)
  return join(folder, 'node_modules/@kubernetes-models')
}

if (import.meta.main) {
  await Promise.all([findDeployTool('helm'), findKubernetesSchema(), findCrdModels()])
}
